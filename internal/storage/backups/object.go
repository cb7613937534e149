package backups

import (
	"bufio"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strconv"
	"strings"

	"filippo.io/age"

	"github.com/meros-project/meros/master/filestore"
)

// A fileName names the copy of a file within a series.
type fileName [16]byte

func nameOf(namingKey []byte, fileKey string) fileName {
	mac := hmac.New(sha256.New, namingKey)
	mac.Write([]byte(fileKey))
	return fileName(mac.Sum(nil))
}

func (n fileName) key(series string) string {
	return filesDir(series) + hex.EncodeToString(n[:]) + ".age"
}

func parseFileName(series, key string) (fileName, bool) {
	raw, err := hex.DecodeString(strings.TrimSuffix(strings.TrimPrefix(key, filesDir(series)), ".age"))
	if err != nil || len(raw) != len(fileName{}) {
		return fileName{}, false
	}
	return fileName(raw), fileName(raw).key(series) == key
}

// labelLine begins an object's plaintext. The label of a head or a state is the object's own key, and
// that of a file is its key in the file store.
func labelLine(label string, size int64) string { return fmt.Sprintf("%s %d\n", label, size) }

func (r Recipients) objectSize(label string, size int64) int64 {
	return r.encryptedSize(int64(len(labelLine(label, size))) + size)
}

// put encrypts and stores the size bytes of content.
func (r Recipients) put(ctx context.Context, place filestore.Store, key, label string, size int64, content io.Reader) error {
	encrypted, err := age.EncryptReader(io.MultiReader(strings.NewReader(labelLine(label, size)), content), r.parsed...)
	if err == nil {
		err = place.Put(ctx, key, r.objectSize(label, size), encrypted)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", key, err)
	}
	return nil
}

// A sizedReader fails in place of io.EOF unless its source has exactly the expected length.
type sizedReader struct {
	r    io.Reader
	left int64
}

func (s *sizedReader) Read(p []byte) (int, error) {
	n, err := s.r.Read(p)
	s.left -= int64(n)
	if s.left < 0 || err == io.EOF && s.left > 0 {
		return 0, errors.New("its length is not the stated one")
	}
	return n, err
}

// A watchedReader keeps its source's error, which those who read through it may not pass on intact.
// It also ends with its context.
type watchedReader struct {
	ctx context.Context
	r   io.Reader
	err error
}

func (w *watchedReader) Read(p []byte) (int, error) {
	if w.err == nil {
		w.err = context.Cause(w.ctx)
	}
	if w.err != nil {
		return 0, w.err
	}
	n, err := w.r.Read(p)
	if err != io.EOF {
		w.err = err
	}
	return n, err
}

// An object is the decrypted content of an object, after its label. Its errors name the object.
type object struct {
	io.Closer
	key   string
	label string
	size  int64

	stored *watchedReader
	plain  io.Reader
}

// openObject does not check the label.
func openObject(ctx context.Context, place filestore.Store, key string, private Key) (*object, error) {
	content, err := place.Get(ctx, key, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: %s is missing", ErrDamaged, key)
	} else if err != nil {
		return nil, fmt.Errorf("read %s: %w", key, err)
	}
	o := &object{Closer: content, key: key, stored: &watchedReader{ctx: ctx, r: content}}
	if err := o.readLabel(private); err != nil {
		_ = o.Close()
		return nil, o.explain(err)
	}
	return o, nil
}

func (o *object) readLabel(private Key) error {
	decrypted, err := age.Decrypt(o.stored, private.identities...)
	if err != nil {
		return err
	}
	plain := bufio.NewReaderSize(decrypted, maxLine)
	line, err := plain.ReadSlice('\n')
	if err != nil {
		return err
	}
	label, size, _ := strings.Cut(strings.TrimSuffix(string(line), "\n"), " ")
	o.label = label
	if o.size, err = strconv.ParseInt(size, 10, 64); err != nil || o.size < 0 {
		return errors.New("its label is malformed")
	}
	o.plain = &sizedReader{plain, o.size}
	return nil
}

func (o *object) Read(p []byte) (int, error) {
	n, err := o.plain.Read(p)
	if err != nil && err != io.EOF {
		err = o.explain(err)
	}
	return n, err
}

// explain separates a failure of the place from damage, so that nobody gives up a sound backup.
func (o *object) explain(err error) error {
	if o.stored.err != nil {
		return fmt.Errorf("read %s: %w", o.key, o.stored.err)
	}
	return fmt.Errorf("%w: %s: %v", ErrDamaged, o.key, err)
}
