package backups

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"slices"

	"github.com/meros-project/meros/internal/base/lazy"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/filestore"
)

// A Backup is an opened backup. It holds no connection or file.
type Backup struct {
	Info
	Head `json:"-"` // it has secrets

	place     filestore.Store
	key       Key
	files     []fileName
	namingKey []byte
}

// Open checks a backup's list and decrypts its head. It reads neither the state nor the files.
func Open(ctx context.Context, place filestore.Store, info Info, key Key) (*Backup, error) {
	b := &Backup{Info: info, place: place, key: key}
	if err := b.open(ctx); err != nil {
		return nil, b.wrap(err)
	}
	return b, nil
}

func (b *Backup) wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("backup %s in %s: %w", b.ID, b.place, err)
}

func (b *Backup) open(ctx context.Context) error {
	l, err := readList(ctx, b.place, listKey(b.Info), true)
	if errors.Is(err, fs.ErrNotExist) {
		return ErrNotFound
	} else if err != nil {
		return err
	}
	b.Info = l.info
	b.files = l.files
	fits := func(short string) bool { return slices.Contains(b.Keys, short) }
	if !slices.ContainsFunc(abbreviate(b.key.public), fits) {
		return fmt.Errorf("%w: it is encrypted to %.400q, and the private key is that of %q", ErrWrongKey, describeKeys(b.Keys), b.key)
	}
	if b.Level > registry.NewestLevel {
		return fmt.Errorf("%w: it needs feature level %d, and this program has %d", ErrNewer, b.Level, registry.NewestLevel)
	}
	head, err := b.readHead(ctx)
	if err != nil {
		return err
	}
	if head.ListSum != l.sum {
		return fmt.Errorf("%w: %s has been changed", ErrDamaged, listKey(b.Info))
	}
	b.Head = head.Head
	b.namingKey = head.NamingKey
	return nil
}

func (b *Backup) readHead(ctx context.Context) (head storedHead, err error) {
	o, err := b.openOwn(ctx, headKey(b.Info))
	if err != nil {
		return head, err
	}
	defer o.Close()
	if o.size > maxHead {
		return head, fmt.Errorf("%w: %s has %d bytes (allowed: at most %d)", ErrDamaged, o.key, o.size, maxHead)
	}
	text, err := io.ReadAll(o)
	if err != nil {
		return head, err
	}
	if err := json.Unmarshal(text, &head); err != nil {
		return head, fmt.Errorf("%w: %s: %v", ErrDamaged, o.key, err)
	}
	return head, nil
}

// openOwn opens the head or the state.
func (b *Backup) openOwn(ctx context.Context, key string) (*object, error) {
	o, err := openObject(ctx, b.place, key, b.key)
	if err == nil && o.label != key {
		return nil, misplaced(o)
	}
	return o, err
}

// fileKeyPattern keeps a forged backup from writing outside the cluster's directory.
var fileKeyPattern = lazy.Regexp(`^[0-9a-f]{16}/([0-9a-f]{64}|packs/[0-9A-Za-z_-]+\.pack)$`)

func (b *Backup) openFile(ctx context.Context, name fileName) (*object, error) {
	o, err := openObject(ctx, b.place, name.key(b.Series), b.key)
	if err != nil {
		return nil, err
	}
	if nameOf(b.namingKey, o.label) != name || !fileKeyPattern().MatchString(o.label) {
		return nil, misplaced(o)
	}
	return o, nil
}

// misplaced closes an object that has the wrong label.
func misplaced(o *object) error {
	_ = o.Close()
	return fmt.Errorf("%w: %s has the content of another object", ErrDamaged, o.key)
}

// State returns the snapshot of the registry. Damage is an error from Read, at the latest in place of
// io.EOF.
func (b *Backup) State(ctx context.Context) (io.ReadCloser, error) {
	o, err := b.openOwn(ctx, stateKey(b.Info))
	if err != nil {
		return nil, b.wrap(err)
	}
	return o, nil
}

// Verify decrypts and authenticates the state and every file. It writes nothing.
func (b *Backup) Verify(ctx context.Context) error {
	if err := b.VerifyState(ctx); err != nil {
		return err
	}
	return b.wrap(EachFile(ctx, len(b.files), nil, func(ctx context.Context, i int) error {
		return discard(b.openFile(ctx, b.files[i]))
	}))
}

// VerifyState is Verify without the files.
func (b *Backup) VerifyState(ctx context.Context) error {
	return b.wrap(discard(b.openOwn(ctx, stateKey(b.Info))))
}

// DropDamagedFiles verifies every file, and returns an error for each damaged or archived one.
// RestoreFiles then leaves those out. A failure of the place is no damage, and drops nothing.
func (b *Backup) DropDamagedFiles(ctx context.Context, progress Progress) (damaged []error, err error) {
	damage := make([]error, len(b.files))
	err = EachFile(ctx, len(b.files), progress, func(ctx context.Context, i int) error {
		err := discard(b.openFile(ctx, b.files[i]))
		if errors.Is(err, ErrDamaged) || errors.Is(err, filestore.ErrArchived) {
			damage[i] = err
			return nil
		}
		return err
	})
	if err != nil {
		return nil, b.wrap(err)
	}

	var sound []fileName
	for i, name := range b.files {
		if damage[i] != nil {
			damaged = append(damaged, damage[i])
		} else {
			sound = append(sound, name)
		}
	}
	b.files = sound
	return damaged, nil
}

// discard reads an object to its end.
func discard(o *object, err error) error {
	if err != nil {
		return err
	}
	defer o.Close()
	_, err = io.Copy(io.Discard, o)
	return err
}

// RestoreFiles puts the files into a file store, in the directory of a cluster. It skips those that
// are there, so it may be repeated.
func (b *Backup) RestoreFiles(ctx context.Context, to filestore.Store, clusterID string, progress Progress) error {
	largeCopy := make(chan struct{}, 1) // full while a large file is copied
	return b.wrap(EachFile(ctx, len(b.files), progress, func(ctx context.Context, i int) error {
		err := b.restoreFile(ctx, b.files[i], MaxSmallFile, to, clusterID)
		if !errors.Is(err, errLargeFile) {
			return err
		}

		// It is opened again in its turn, because a bucket ends a download that stands still.
		largeCopy <- struct{}{}
		defer func() { <-largeCopy }()
		return b.restoreFile(ctx, b.files[i], math.MaxInt64, to, clusterID)
	}))
}

var errLargeFile = errors.New("the file is too large to be copied beside others")

func (b *Backup) restoreFile(ctx context.Context, name fileName, maxSize int64, to filestore.Store, clusterID string) error {
	o, err := b.openFile(ctx, name)
	if err != nil {
		return err
	}
	defer o.Close()
	if o.size > maxSize {
		return errLargeFile
	}

	key := clusterID + "/" + o.label
	size, err := to.Size(ctx, key)
	if err == nil && size >= o.size { // a pack only loses files, so the larger one has them all
		return nil
	}
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		err = to.Put(ctx, key, o.size, o)
	}
	if err != nil {
		return fmt.Errorf("restore %s to %s: %w", key, to, err)
	}
	return nil
}
