// Package snapshotfile writes and reads the files of `meros snapshot`, from which any elector can be
// restored.
package snapshotfile

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/base/osfile"
)

// ErrUnusable is wrapped by the errors of Open and Keep for a file that is damaged,
// truncated, not a snapshot, or of a later format.
var ErrUnusable = errors.New("election: not a usable snapshot file")

// A saved state is: 8 bytes of magic, the last of which is the format, a u32 length and that many bytes of JSON (election.Saved), what
// election.Snapshot.WriteTo gave, and the SHA-256 of all that.
const (
	savedMagic   = "MEROSAV"
	savedFormat  = '1'
	maxSavedHead = 4096
)

// Write writes a snapshot file to w. It needs no more memory than snap itself.
func Write(w io.Writer, about election.Saved, snap election.Snapshot) error {
	head, err := json.Marshal(about)
	if err != nil {
		return fmt.Errorf("election: save: %w", err)
	}
	if len(head) > maxSavedHead {
		return fmt.Errorf("election: save: the header has %d bytes, at most %d are allowed", len(head), maxSavedHead)
	}
	sum := sha256.New()
	buffered := bufio.NewWriterSize(w, 1<<16)
	both := io.MultiWriter(buffered, sum)
	opening := binary.BigEndian.AppendUint32(append([]byte(savedMagic), savedFormat), uint32(len(head)))
	if _, err = both.Write(append(opening, head...)); err == nil {
		_, err = snap.WriteTo(both)
	}
	if err == nil {
		_, err = buffered.Write(sum.Sum(nil))
	}
	if err == nil {
		err = buffered.Flush()
	}
	if err != nil {
		return fmt.Errorf("election: save: %w", err)
	}
	return nil
}

// A File is an open snapshot file whose checksum was verified. It must be closed.
type File struct {
	election.Saved
	file        *os.File
	from, bytes int64
}

// Open opens a file that Write wrote, and verifies all of it. An error about its content
// wraps ErrUnusable.
func Open(path string) (*File, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("election: open saved state: %w", err)
	}
	s := &File{file: f}
	if err := s.check(); err != nil {
		return nil, errors.Join(fmt.Errorf("%w: %s %w", ErrUnusable, path, err), f.Close())
	}
	return s, nil
}

func (s *File) check() error {
	info, err := s.file.Stat()
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return errors.New("is not a regular file")
	}
	opening := make([]byte, len(savedMagic)+5)
	if n, err := s.file.ReadAt(opening, 0); err != nil && !errors.Is(err, io.EOF) {
		return err
	} else if !bytes.HasPrefix(opening, []byte(savedMagic)) {
		return fmt.Errorf("begins with %q, but a snapshot file begins with %q", opening[:min(n, len(savedMagic))], savedMagic)
	}
	if f := opening[len(savedMagic)]; f != savedFormat {
		return fmt.Errorf("has format %q, this program knows %q: use the program that wrote it, or a later one", f, savedFormat)
	}
	heading := int64(binary.BigEndian.Uint32(opening[len(savedMagic)+1:]))
	s.from = int64(len(opening)) + heading
	if s.bytes = info.Size() - s.from - sha256.Size; heading > maxSavedHead || s.bytes < 0 {
		return fmt.Errorf("is cut short or damaged: it has %d bytes", info.Size())
	}
	sum := sha256.New()
	if _, err := io.Copy(sum, io.NewSectionReader(s.file, 0, s.from+s.bytes)); err != nil {
		return err
	}
	wrote := make([]byte, sha256.Size)
	if _, err := s.file.ReadAt(wrote, s.from+s.bytes); err != nil {
		return err
	}
	if is := sum.Sum(nil); !bytes.Equal(is, wrote) {
		return fmt.Errorf("is cut short or damaged: its checksum is %.8x, its content's %.8x", wrote, is)
	}
	head := make([]byte, heading)
	if _, err := s.file.ReadAt(head, int64(len(opening))); err != nil {
		return err
	}
	if err := json.Unmarshal(head, &s.Saved); err != nil {
		return fmt.Errorf("has an unreadable header: %w", err)
	}
	if s.Cluster == "" || s.Index == 0 {
		return errors.New("has an incomplete header")
	}
	return nil
}

// State returns a reader of the snapshot from its beginning, for StateMachine.Restore.
func (s *File) State() io.Reader { return io.NewSectionReader(s.file, s.from, s.bytes) }

// Close closes the file.
func (s *File) Close() error { return s.file.Close() }

// Keep verifies a snapshot file from r and stores it durably at path. After an error there is
// no file. It never replaces an existing one.
func Keep(path string, r io.Reader) (about election.Saved, err error) {
	if _, err := os.Lstat(path); err == nil {
		return about, fmt.Errorf("election: save: %s already exists", path)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return about, fmt.Errorf("election: save: %w", err)
	}
	var damage error
	options := osfile.ReplaceOptions{Temp: filepath.Join(filepath.Dir(path), "."+filepath.Base(path)+"."), Unique: true}
	err = osfile.Replace(path, options, func(f *os.File) error {
		if _, err := io.Copy(f, r); err != nil {
			return err
		}
		whole, err := Open(f.Name())
		if err != nil {
			damage = err
			return err
		}
		about = whole.Saved
		return whole.Close()
	})
	if damage != nil {
		return about, damage
	}
	if err != nil {
		return about, fmt.Errorf("election: save %s: %w", path, err)
	}
	return about, nil
}
