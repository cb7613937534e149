package masterhttp

import (
	"cmp"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/proto/mesosv1"
	"github.com/meros-project/meros/offer/access"
)

const (
	// logPath is the only file that a master serves, and only with Source.MesosCompat.
	logPath = "/master/log"
	// maxRead is how many bytes one read returns.
	maxRead = 64 << 10
)

// findLog answers a request for any path but that of the log.
func (h *handler) findLog(w http.ResponseWriter, path string) bool {
	found := h.s.MesosCompat && strings.TrimSuffix(path, "/") == logPath
	if !found {
		http.Error(w, fmt.Sprintf("path %.60q: no such file (allowed: %s, with --mesos-compat)", path, logPath), http.StatusNotFound)
	}
	return found
}

// ofLog serves a request whose parameter path must name the log.
func (h *handler) ofLog(serve http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if path := r.URL.Query().Get("path"); path == "" {
			http.Error(w, "path: is missing", http.StatusBadRequest)
		} else if h.findLog(w, path) {
			serve(w, r)
		}
	}
}

func (h *handler) listFiles(w http.ResponseWriter, _ *http.Request) {
	reply(w, map[string]string{logPath: "(in memory)"})
}

// browseLog answers as Mesos does for a file that is no directory.
func (h *handler) browseLog(w http.ResponseWriter, _ *http.Request) { reply(w, []struct{}{}) }

func (h *handler) downloadLog(w http.ResponseWriter, _ *http.Request) {
	data, _, _ := h.s.Compat.Log.read(0, math.MaxInt64)
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Disposition", `attachment; filename="master.log"`)
	_, _ = w.Write(data)
}

// readLog answers with a part of the log. An offset of -1, the default, asks for its size.
func (h *handler) readLog(w http.ResponseWriter, r *http.Request) {
	var numbers [2]int64
	for i, name := range []string{"offset", "length"} {
		text := cmp.Or(r.URL.Query().Get(name), "-1")
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil || n < -1 {
			http.Error(w, fmt.Sprintf("%s %.40q: must be a number from -1", name, text), http.StatusBadRequest)
			return
		}
		numbers[i] = n
	}
	offset, length := numbers[0], numbers[1]
	if length < 0 || length > maxRead {
		length = maxRead
	}
	data, from, size := h.s.Compat.Log.read(offset, length)
	if offset < 0 {
		data, from = nil, size
	}
	reply(w, map[string]any{"data": string(data), "offset": from})
}

// logCall serves the operator calls that change the log level or read the log.
func (h *handler) logCall(w http.ResponseWriter, r *http.Request, media mesosv1.Media, call *mesosv1.OperatorCall) {
	if !access.Allow(w, r, access.ManageMasters, access.Object{}) {
		return
	}
	switch kind := call.GetType(); kind {
	case mesosv1.OperatorCall_SET_LOGGING_LEVEL:
		h.s.Compat.Log.raise(call.SetLoggingLevel.GetLevel(), time.Duration(call.SetLoggingLevel.GetDuration().GetNanoseconds()))
	case mesosv1.OperatorCall_LIST_FILES:
		if h.findLog(w, call.ListFiles.GetPath()) {
			answer(w, media, kind, one(&mesosv1.OperatorResponse{ListFiles: &mesosv1.OperatorResponse_ListFiles{}}))
		}
	case mesosv1.OperatorCall_READ_FILE:
		if read := call.ReadFile; h.findLog(w, read.GetPath()) {
			length := uint64(maxRead)
			if read.Length != nil {
				length = min(length, read.GetLength())
			}
			data, _, size := h.s.Compat.Log.read(int64(min(read.GetOffset(), math.MaxInt64)), int64(length))
			answer(w, media, kind, one(&mesosv1.OperatorResponse{ReadFile: &mesosv1.OperatorResponse_ReadFile{Size: new(uint64(size)), Data: append([]byte{}, data...)}}))
		}
	}
}
