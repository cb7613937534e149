package filecopies

import (
	"context"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"io/fs"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/api/fileserver"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/internal/storage/copyfile"
)

// recordLag is how long a request waits for this master to apply the record that proves it.
const recordLag = 2 * time.Second

// A status is what a master tells the others about itself.
type status struct {
	Room int64 `json:"room"` // bytes that it can still take
	// Plain is true if it has plain files of jobs, or at least their marker.
	Plain bool `json:"plain,omitempty"`
	// Converting is true on a leader that is bringing the store towards being whole, or has done so.
	Converting bool `json:"converting,omitempty"`
}

func (k *Keeper) status(ctx context.Context) (s status, err error) {
	s.Room, _ = k.room()
	if store := k.Leading(); store != nil {
		s.Converting = store.isConverting(ctx) || isWhole(k.env.Items())
	}
	s.Plain, err = k.hasPlainMarker(ctx)
	return s, err
}

// ServeHTTP answers another master below Path. It checks that the sender has the cluster's log, but
// not its certificate. It must run behind httpguard, which renews deadlines while data moves.
func (k *Keeper) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var err error
	switch {
	case !k.awaitProof(r):
		err = files.Errorf(http.StatusForbidden, "only the cluster's masters may do this, once this one has caught up")
	case r.Host != k.env.Address(): // or one master could acknowledge a copy for two
		err = files.Errorf(http.StatusMisdirectedRequest, "this master has the address %s", k.env.Address())
	default:
		transport.NoStranger(r.Context())
		allowSilence(w)
		err = k.serve(w, r)
	}

	switch {
	case err == nil:
	case errors.Is(err, errLacking):
		w.WriteHeader(http.StatusGone)
	case fileserver.IsDiskFull(err):
		w.WriteHeader(http.StatusInsufficientStorage)
	default:
		http.Error(w, err.Error(), files.StatusOf(err))
	}
}

func allowSilence(w http.ResponseWriter) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(files.Silence)) // if the server has deadlines
}

func (k *Keeper) awaitProof(r *http.Request) bool {
	given := []byte(r.Header.Get(proofHeader))
	for deadline := time.Now().Add(recordLag); len(given) > 0; {
		if subtle.ConstantTimeCompare(given, []byte(k.identify().proof)) == 1 {
			return true
		}
		if time.Now().After(deadline) || !retry.Sleep(r.Context(), 10*time.Millisecond) {
			break
		}
	}
	return false
}

func (k *Keeper) serve(w http.ResponseWriter, r *http.Request) error {
	ctx := r.Context()
	reply := func(answer any, err error) error {
		if err == nil {
			_ = json.NewEncoder(w).Encode(answer) // the other master has left
		}
		return err
	}

	switch r.Method + " " + strings.TrimPrefix(r.URL.Path, Path) {
	case "GET " + copyRoute:
		return k.sendCopy(w, r)
	case "PUT " + copyRoute:
		return k.receiveCopy(w, r)
	case "GET " + statusRoute:
		return reply(k.status(ctx))
	case "GET " + inventoryRoute:
		return reply(k.inventory())
	case "GET " + plainListRoute:
		return reply(k.listUnconverted(ctx))
	case "GET " + plainRoute:
		return k.sendPlain(w, r)
	case "DELETE " + plainRoute:
		key, err := k.plainKeyOf(r)
		if err != nil {
			return err
		}
		return k.plain.Delete(ctx, key)
	}
	return files.Errorf(http.StatusNotFound, "no such route")
}

func copyOf(r *http.Request) (copyfile.Copy, error) {
	file := r.URL.Query().Get("file")
	c, ok := copyfile.ParseFileName(file)
	if !ok {
		return c, files.Errorf(http.StatusBadRequest, "file %.300q (allowed: the name of a copy's file)", file)
	}
	return c, nil
}

// sendCopy ends its answer early at a damaged block.
func (k *Keeper) sendCopy(w http.ResponseWriter, r *http.Request) error {
	c, err := copyOf(r)
	if err != nil {
		return err
	}
	text := r.URL.Query().Get("offset")
	offset, err := strconv.ParseInt(text, 10, 64)
	if err != nil || offset < 0 || offset > c.Size {
		return files.Errorf(http.StatusBadRequest, "offset %.40q (allowed: 0 to %d)", text, c.Size)
	}

	start := c.BlockStart(offset)
	local := k.newReader(r.Context(), c, start)
	defer local.Close()
	if err := local.openHere(); err != nil {
		return err
	}
	w.Header().Set("Content-Length", strconv.FormatInt(c.StoredSize()-c.Position(start), 10))
	if err := copyfile.Write(w, c, start, local.content); errors.Is(err, copyfile.ErrDamaged) {
		k.markDamaged(c, err)
	}
	return nil
}

func (k *Keeper) receiveCopy(w http.ResponseWriter, r *http.Request) error {
	c, err := copyOf(r)
	if err != nil {
		return err
	}
	if c.Size > 0 { // without a body, nothing would lift the deadline
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(files.Silence))
	}
	defer allowSilence(w) // the flush may have used it up

	content := copyfile.NewReader(c, r.Body, 0, c.Size)
	defer content.Release()
	return k.write(r.Context(), c, content)
}

func (k *Keeper) sendPlain(w http.ResponseWriter, r *http.Request) error {
	key, err := k.plainKeyOf(r)
	if err != nil {
		return err
	}
	content, size, err := k.openPlain(r.Context(), key)
	if err != nil {
		return err
	}
	defer content.Close()
	w.Header().Set("Content-Length", strconv.FormatInt(size, 10))
	_, _ = files.Copy(w, content) // after an error, the other master sees a short body
	return nil
}

func (k *Keeper) plainKeyOf(r *http.Request) (string, error) {
	key := r.URL.Query().Get("key")
	if !fs.ValidPath(key) || strings.Contains(key, `\`) {
		return "", files.Errorf(http.StatusBadRequest, "key %.300q (allowed: a path within the cluster's directory)", key)
	}
	return k.cluster() + "/" + key, nil
}
