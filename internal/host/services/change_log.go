package services

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"

	"github.com/meros-project/meros/internal/base/osfile"
)

// A stored file is JSON, and FILE.changes has what has changed since, so that a small change is a
// small write. Its first line is the checksum of the file that it belongs to, and each further one is
// a change as JSON. Neither is flushed: a host that crashes loses its tasks too.
const changesSuffix = ".changes"

// minChangeBytes is how large the changes of a small file may grow.
const minChangeBytes = 16 << 10

// A changeLog stores one state S after another in such a pair. It is not safe for concurrent use.
type changeLog[S, C any] struct {
	path string
	diff func(next, old *S) *C // nil if nothing has changed

	last   *S     // nil at first and after an error, when the next state is written whole
	header []byte // the first line, until it is written
	room   int    // for further changes
}

// A stateLog is a *changeLog. Server and Filter hold it as this interface, or every program that
// imports a slave would compile it again.
type stateLog[S any] interface {
	save(s *S) error
}

func headerOf(whole []byte) []byte { return fmt.Appendf(nil, "%08x\n", crc32.ChecksumIEEE(whole)) }

// save keeps s, which must not change afterwards.
func (l *changeLog[S, C]) save(s *S) (err error) {
	if l.last == nil {
		err = l.replace(s)
	} else if change := l.diff(s, l.last); change != nil {
		err = l.append(s, change)
	}
	l.last = s
	if err != nil {
		l.last = nil
	}
	return err
}

// append replaces the file instead once the changes would outgrow it.
func (l *changeLog[S, C]) append(whole *S, change *C) error {
	line, err := json.Marshal(change)
	if err != nil || len(line) >= l.room {
		return l.replace(whole)
	}
	l.room -= len(line)
	f, err := os.OpenFile(l.path+changesSuffix, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err == nil {
		_, err = f.Write(append(append(l.header, line...), '\n'))
		err = errors.Join(err, f.Close())
	}
	l.header = nil
	return err
}

func (l *changeLog[S, C]) replace(whole *S) error {
	data, err := json.Marshal(whole)
	if err != nil {
		return err
	}
	options := osfile.ReplaceOptions{Temp: l.path + ".new", Flush: osfile.FlushNothing}
	if err := osfile.Replace(l.path, options, osfile.Content(data)); err != nil {
		return err
	}
	if err := os.Remove(l.path + changesSuffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	l.header, l.room = headerOf(data), max(len(data), minChangeBytes)
	return nil
}

// readWithChanges returns a stored file and its changes, if it has any.
func readWithChanges(path string) (whole, changes []byte, err error) {
	if whole, err = os.ReadFile(path); err != nil {
		return nil, nil, err
	}
	if changes, err = os.ReadFile(path + changesSuffix); errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return whole, changes, err
}

// replayChanges ignores the changes of another file, and a last line that was cut short.
func replayChanges[C any](whole, changes []byte, apply func(*C)) error {
	lines, belong := bytes.CutPrefix(changes, headerOf(whole))
	if !belong {
		return nil
	}
	for line := range bytes.Lines(lines) {
		if !bytes.HasSuffix(line, []byte("\n")) {
			break
		}
		change := new(C)
		if err := json.Unmarshal(line, change); err != nil {
			return fmt.Errorf("read the changes: %w", err)
		}
		apply(change)
	}
	return nil
}

// A mapChange has the new value of each key that has changed, and nil for those that were deleted.
type mapChange[K comparable, V any] map[K]*V

func diffMaps[K comparable, V any](old, next map[K]V, equal func(a, b V) bool) mapChange[K, V] {
	change := mapChange[K, V]{}
	for key, value := range next {
		if before, had := old[key]; !had || !equal(before, value) {
			change[key] = new(value)
		}
	}
	for key := range old {
		if _, has := next[key]; !has {
			change[key] = nil
		}
	}
	return change
}

func applyChange[K comparable, V any](m map[K]V, change mapChange[K, V]) {
	for key, value := range change {
		if value == nil {
			delete(m, key)
		} else {
			m[key] = *value
		}
	}
}

func equal[V comparable](a, b V) bool { return a == b }
