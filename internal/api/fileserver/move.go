package fileserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/internal/storage/backups"
	"github.com/meros-project/meros/master/filestore"
)

// Move copies all files to another store, and deletes the originals once it has read each copy back.
// Packed files arrive loose. It may be repeated after an interruption.
//
// A master's copies are not deleted. Move leaves a receipt, and the masters remove them once they use
// the other store.
func Move(ctx context.Context, from, to filestore.Store, progress backups.Progress) (moved files.Usage, err error) {
	var markers, keys []string
	from, copies, err := withCopies(ctx, from)
	if err != nil {
		return moved, err
	}
	source := newPackedStore(from)
	listed, err := source.list(ctx, "")
	if err != nil {
		return moved, err
	}
	for _, key := range listed.packs {
		if err := listed.unreadable[key]; err != nil {
			return moved, fmt.Errorf("copy %s: %w; restore or delete it", key, err)
		}
	}
	sizes := listed.sizes
	for key := range sizes {
		switch parts := strings.Split(key, "/"); {
		case len(parts) == 2 && parts[1] == MarkerName:
			markers = append(markers, key)
		case len(parts) == 3 && len(parts[1]) == 16 && len(parts[2]) == 64:
			keys = append(keys, key)
		}
	}
	if len(markers) == 0 {
		return moved, fmt.Errorf("%s has no files of a cluster", from)
	}
	if len(markers) > 1 { // the other clusters would lose their files
		return moved, fmt.Errorf("%s has the files of %d clusters (allowed: 1); copy your cluster's directory in it with another tool", from, len(markers))
	}
	// Two names may lead to one place, which only an experiment shows.
	const witness = "meros-move"
	if err := from.Put(ctx, witness, 1, strings.NewReader("1")); err != nil {
		return moved, err
	}
	_, err = to.Size(ctx, witness)
	if failed := from.Delete(ctx, witness); err == nil {
		return moved, fmt.Errorf("%s and %s are the same store", from, to)
	} else if !errors.Is(err, fs.ErrNotExist) || failed != nil {
		return moved, errors.Join(err, failed)
	}
	transfer := func(ctx context.Context, get func(context.Context, string, int64) (io.ReadCloser, error), key string, use func(io.Reader) error) error {
		r, err := get(ctx, key, 0)
		if err != nil {
			return err
		}
		defer r.Close()
		return use(files.Verified(r, files.Content{Digest: key[len(key)-64:], Size: sizes[key]}))
	}
	var mu sync.Mutex // guards damaged and moved
	var damaged error
	largeCopy := make(turn, 1)
	err = backups.EachFile(ctx, len(keys), progress, func(ctx context.Context, i int) error {
		key := keys[i]
		if sizes[key] > backups.MaxSmallFile {
			largeCopy.Lock()
			defer largeCopy.Unlock()
		}
		err := transfer(ctx, source.get, key, func(r io.Reader) error { return to.Put(ctx, key, sizes[key], r) })
		pack := source.lookup(idOf(key)).pack
		inDamagedPack := pack != "" && errors.Is(err, files.ErrDigest)
		if err == nil {
			err = transfer(ctx, to.Get, key, func(r io.Reader) error { _, err := files.Copy(io.Discard, r); return err })
		}

		mu.Lock()
		defer mu.Unlock()
		switch {
		case inDamagedPack: // the pack's other files must arrive before it can be deleted
			damaged = fmt.Errorf("copy %s: %w; restore or delete %s, whose intact files have been copied", key, err, pack)
		case err != nil:
			return fmt.Errorf("copy %s: %w", key, err)
		default:
			moved.Files, moved.Bytes = moved.Files+1, moved.Bytes+sizes[key]
		}
		return nil
	})
	if err = cmp.Or(err, damaged); err != nil {
		return moved, err
	}
	cluster := path.Dir(markers[0])
	if err := copies.writeReceipt(ctx, to, cluster); err != nil {
		return moved, err
	}
	if err := WriteMarker(ctx, to, cluster); err != nil { // last, so that jobs wait until all files have arrived
		return moved, err
	}
	for _, key := range slices.Concat(keys, listed.packs, []string{reserveKey(markers[0])}, markers) {
		if err := from.Delete(ctx, key); err != nil {
			return moved, err
		}
	}
	return moved, nil
}
