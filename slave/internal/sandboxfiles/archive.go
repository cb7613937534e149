package sandboxfiles

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/slave/internal/reply"
	"github.com/meros-project/meros/slave/internal/workdir"
)

// An executor that is started again gets the same path as before, and its earlier sandbox is moved
// away. The time at which a task ended says which of these sandboxes has its output.

const (
	// archivedSandboxes is their directory, in that of the framework.
	archivedSandboxes = "old"
	// workerStartFile, in a warm worker's sandbox, has the time at which that was made.
	workerStartFile = ".meros-started"
)

// archivePrefix begins the names of the earlier sandboxes of a task or an executor. The time at which
// each was moved follows it. An ID may be too long for that.
func archivePrefix(kind, id string) string {
	sum := sha256.Sum256([]byte(kind + "/" + id))
	return fmt.Sprintf("%x-", sum[:16])
}

func archivedName(sandbox string, at time.Time) string {
	return archivePrefix(filepath.Base(filepath.Dir(sandbox)), filepath.Base(sandbox)) + strconv.FormatInt(at.UnixNano(), 10)
}

// MarkWorkerStart lets readers tell that the sandbox of an earlier call is gone, and is not this one.
func MarkWorkerStart(spec *isolation.Spec) error {
	if spec.Executor == "" || spec.Function == "" {
		return nil
	}
	return os.WriteFile(filepath.Join(spec.Sandbox, workerStartFile), []byte(time.Now().UTC().Format(time.RFC3339Nano)), 0o644)
}

// InSandboxOfTask wraps a handler of the parameter "path". With the parameter "ended", a path in an
// executor's sandbox means the sandbox that was in use at that time. The caller's right to read that
// executor's sandbox has been checked.
func (s *Reader) InSandboxOfTask(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		query := r.URL.Query()
		elements, err := SplitVirtual(query.Get("path"))
		if err != nil || elements[2] != "executors" || !query.Has("ended") {
			next(w, r)
			return
		}
		ended, err := time.Parse(time.RFC3339Nano, query.Get("ended"))
		if err != nil {
			reply.Fail(w, reply.Error(http.StatusBadRequest, fmt.Sprintf("ended %.80q (allowed: a time such as 2026-03-01T09:00:00Z)", query.Get("ended"))))
			return
		}
		sandbox := path.Join("/", path.Join(elements[:4]...))
		if start, known := s.workerStart(sandbox); !known || start.After(ended) {
			if name := s.archivedAfter(elements[1], elements[3], ended); name != "" {
				sandbox = path.Join("/frameworks", elements[1], archivedSandboxes, name)
			}
		}
		if start, known := s.workerStart(sandbox); known && start.After(ended) {
			reply.Fail(w, reply.Error(http.StatusNotFound, fmt.Sprintf("path %q: the sandbox of that time was deleted", query.Get("path"))))
			return
		}
		query.Set("path", path.Join(sandbox, path.Join(elements[4:]...)))
		r = r.Clone(r.Context())
		r.URL.RawQuery = query.Encode()
		next(w, r)
	}
}

func (s *Reader) workerStart(sandbox string) (start time.Time, known bool) {
	f, _, err := s.OpenRegular(path.Join(sandbox, workerStartFile))
	if err != nil {
		return start, false
	}
	defer f.Close()
	text, _ := io.ReadAll(io.LimitReader(f, 64)) // what cannot be read does not parse
	start, err = time.Parse(time.RFC3339Nano, string(text))
	return start, err == nil
}

// archivedAfter returns the name of the executor's first sandbox that was moved after a time, or "".
func (s *Reader) archivedAfter(framework, executor string, after time.Time) (name string) {
	dir := s.Dir()
	if dir == "" {
		return ""
	}
	entries, _ := os.ReadDir(filepath.Join(dir, "frameworks", framework, archivedSandboxes)) // there may be none
	prefix := archivePrefix("executors", executor)
	for _, e := range entries { // sorted by name, and so by time
		text, own := strings.CutPrefix(e.Name(), prefix)
		if moved, err := strconv.ParseInt(text, 10, 64); own && err == nil && !time.Unix(0, moved).Before(after) {
			return e.Name()
		}
	}
	return ""
}

// ArchiveOld moves away the sandbox of an earlier container with the same task or executor ID.
// It returns the new path, or "" if there was nothing to keep.
func ArchiveOld(spec *isolation.Spec) (string, error) {
	if _, err := os.Lstat(spec.Sandbox); errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if os.Remove(spec.Sandbox) == nil {
		return "", nil // it was empty
	}

	old := filepath.Join(filepath.Dir(filepath.Dir(spec.Sandbox)), archivedSandboxes)
	if err := workdir.MakeDirs(old); err != nil {
		return "", err
	}
	archived := filepath.Join(old, archivedName(spec.Sandbox, time.Now()))
	return archived, workdir.MoveDir(spec.Sandbox, archived)
}
