package backups

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"

	"github.com/meros-project/meros/internal/base/lazy"
	"github.com/meros-project/meros/internal/base/shareddir"
	"github.com/meros-project/meros/master/filestore"
)

// maxFilesError is the most characters of Info.FilesError.
const maxFilesError = 500

// A Writer writes one backup: WriteState, AddFiles and Finish. Until Finish returns
// there is no backup, and Prune deletes what an abandoned Writer leaves.
type Writer struct {
	place      filestore.Store
	recipients Recipients
	namingKey  []byte
	stored     map[fileName]int64                                    // the size of each copy in the series; nil until a file is added
	free       func(context.Context, filestore.Store) (int64, error) // the place's free bytes
	largeCopy  chan struct{}                                         // full while a large file is copied

	mu       sync.Mutex // guards the rest during AddFiles
	info     Info
	files    []fileName
	lacking  string // the whole reason, of which info.FilesError is the public part
	promised int64  // the bytes of the copies in flight, which the place may still count as free
	// refusedSize is that of the smallest file that the place has refused, or math.MaxInt64. Only
	// smaller ones are tried after it, so a place that is full or down costs few attempts.
	refusedSize int64
	hasCopied   bool // a copy was begun
	refusedEnd  bool // the head or the list could not be written
}

// NewWriter begins the backup that info describes. It fills in the ID, the keys and the sizes. The
// salt is a secret that stays the same within a series.
func NewWriter(place filestore.Store, recipients Recipients, salt []byte, info Info) *Writer {
	info.ID = NewName(info.Taken)
	info.Keys = recipients.Abbreviated()
	return &Writer{place: place, recipients: recipients, namingKey: recipients.namingKey(salt), info: info,
		free: freeBytes, largeCopy: make(chan struct{}, 1), refusedSize: math.MaxInt64}
}

// WriteState calls state twice, because a bucket needs the size in advance.
func (w *Writer) WriteState(ctx context.Context, state io.WriterTo) (err error) {
	if w.info.StateBytes, err = state.WriteTo(io.Discard); err != nil {
		return fmt.Errorf("encode the state: %w", err)
	}
	content, stop := pipe(func(to io.Writer) error {
		_, err := state.WriteTo(to)
		return err
	})
	defer stop()
	key := stateKey(w.info)
	err = w.recipients.put(ctx, w.place, key, key, w.info.StateBytes, &sizedReader{content, w.info.StateBytes})
	if err != nil {
		removeEmptyParent(ctx, w.place, key)
	}
	return err
}

// pipe returns a reader of what write writes. Its stop waits for write to return.
func pipe(write func(io.Writer) error) (_ io.Reader, stop func()) {
	r, w := io.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		w.CloseWithError(write(w))
	}()
	return r, func() {
		r.Close()
		<-done
	}
}

// A File is an object of the file store. Its content never changes, except that a pack may shrink.
type File struct {
	// Key is relative to the cluster's directory.
	Key  string
	Size int64
	// Open returns the content, with its present size.
	Open func() (io.ReadCloser, int64, error)
}

// AddFiles copies the files of which the series has no whole copy that is not archived. A file that
// cannot be read or does not fit is counted as missing, because the state is worth having without it.
func (w *Writer) AddFiles(ctx context.Context, progress Progress, files ...File) error {
	if excess := len(w.files) + len(files) - maxFiles; excess > 0 {
		w.Lack(int64(excess), fmt.Errorf("a backup holds at most %d files", maxFiles))
		files = files[:len(files)-excess]
	}
	if len(files) == 0 {
		return nil
	}

	if err := w.listCopies(ctx); err != nil {
		return err
	}
	return EachFile(ctx, len(files), progress, func(ctx context.Context, i int) error { return w.addFile(ctx, files[i]) })
}

func (w *Writer) addFile(ctx context.Context, f File) error {
	name := nameOf(w.namingKey, f.Key)
	// A larger copy is of a pack that has lost unused files since. A smaller one is truncated.
	if w.stored[name] < w.recipients.objectSize(f.Key, f.Size) {
		err := w.copyFile(ctx, name, f)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if errors.Is(err, errSilentPlace) { // each further file would wait as long
			return err
		}
		if err != nil {
			w.Lack(1, err)
			return nil
		}
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	w.files = append(w.files, name)
	w.info.Files++
	w.info.FileBytes += f.Size
	return nil
}

func (w *Writer) listCopies(ctx context.Context) error {
	if w.stored != nil {
		return nil
	}
	stored := map[fileName]int64{}
	err := listUnarchived(ctx, w.place, filesDir(w.info.Series), func(key string, size int64) {
		if name, ok := parseFileName(w.info.Series, key); ok {
			stored[name] = size
		}
	})
	if err != nil {
		return fmt.Errorf("list %s: %w", filesDir(w.info.Series), err)
	}
	w.stored = stored
	return nil
}

// reserve is the room that files leave: for two more backups of this size, and for this one's head and list.
func (w *Writer) reserve() int64 {
	const headBytes, listLineBytes = 64 << 10, 80
	headAndList := headBytes + listLineBytes*int64(len(w.files)+len(w.stored))
	return 2*w.info.StateBytes + 3*headAndList
}

// FilledPlace reports whether new copies may have taken all the room: the place has refused a file, or
// has refused the head or the list after a copy.
func (w *Writer) FilledPlace() bool {
	return w.refusedSize != math.MaxInt64 || w.hasCopied && w.refusedEnd
}

var errSilentPlace = errors.New("the place does not answer")

// promiseRoom sets room aside for a copy, unless too few of the place's free bytes are left.
func (w *Writer) promiseRoom(f File, free int64) (release func(), ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	needed := w.recipients.objectSize(f.Key, f.Size)
	if f.Size >= w.refusedSize || needed+w.promised+w.reserve() > free {
		return nil, false
	}

	w.hasCopied = true
	w.promised += needed
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.promised -= needed
	}, true
}

func (w *Writer) noteRefusal(size int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.refusedSize = min(w.refusedSize, size)
}

func (w *Writer) copyFile(ctx context.Context, name fileName, f File) error {
	if f.Size > MaxSmallFile {
		select {
		case w.largeCopy <- struct{}{}:
			defer func() { <-w.largeCopy }()
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}

	free, err := w.free(ctx, w.place)
	if err != nil {
		return fmt.Errorf("%w: %w", errSilentPlace, err)
	}
	release, ok := w.promiseRoom(f, free)
	if !ok {
		return fmt.Errorf("the place has no room for the %d bytes of %s beside the next backups", f.Size, f.Key)
	}
	defer release()

	content, size, err := f.Open()
	if err != nil {
		return err
	}
	defer content.Close()
	source := &watchedReader{ctx: ctx, r: &sizedReader{content, size}}
	err = w.recipients.put(ctx, w.place, name.key(w.info.Series), f.Key, size, source)
	if source.err == nil && shareddir.IsSilent(err) {
		return fmt.Errorf("%w: %w", errSilentPlace, err)
	}
	if err != nil && source.err == nil {
		w.noteRefusal(f.Size)
	}
	return cmp.Or(source.err, err)
}

// digestPattern matches a file's digest, with which a reader of the list could confirm a guessed content.
var digestPattern = lazy.Regexp(`[0-9a-f]{64}`)

// Lack records that the backup lacks files. The first reason is stored in plain text, without
// digests. Finish returns it with them.
func (w *Writer) Lack(files int64, reason error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.info.FilesMissing += files
	if w.info.FilesError == "" {
		w.lacking = fmt.Sprintf("%.*s", maxFilesError, reason.Error())
		w.info.FilesError = fmt.Sprintf("%.*s", maxFilesError, digestPattern().ReplaceAllString(reason.Error(), "DIGEST"))
	}
}

// Finish writes the head and then the list.
func (w *Writer) Finish(ctx context.Context, head Head) (Info, error) {
	var size countingWriter
	sum, err := writeList(&size, w.info, w.files)
	if err != nil {
		return Info{}, err
	}
	text, err := json.Marshal(storedHead{Head: head, ListSum: sum, NamingKey: w.namingKey})
	if err != nil {
		return Info{}, err
	}
	if len(text) > maxHead {
		return Info{}, fmt.Errorf("the head with %d volumes has %d bytes (allowed: at most %d)", len(head.Volumes), len(text), maxHead)
	}
	key := headKey(w.info)
	if err := w.recipients.put(ctx, w.place, key, key, int64(len(text)), bytes.NewReader(text)); err != nil {
		w.refusedEnd = true
		return Info{}, err
	}
	content, stop := pipe(func(to io.Writer) error {
		_, err := writeList(to, w.info, w.files)
		return err
	})
	defer stop()
	if err := w.place.Put(ctx, listKey(w.info), int64(size), content); err != nil {
		w.refusedEnd = true
		return Info{}, fmt.Errorf("write %s: %w", listKey(w.info), err)
	}
	info := w.info
	info.FilesError = w.lacking
	return info, nil
}

type countingWriter int64

func (c *countingWriter) Write(p []byte) (int, error) {
	*c += countingWriter(len(p))
	return len(p), nil
}
