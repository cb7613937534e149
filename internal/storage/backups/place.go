package backups

import (
	"context"
	"fmt"
	"math"
	"path"
	"time"

	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/base/shareddir"
	"github.com/meros-project/meros/master/filestore"
)

// A bucket is what package s3 offers beyond filestore.Store.
type bucket interface {
	ListUnarchived(ctx context.Context, prefix string, found func(key string, size int64)) error
	AbortAbandoned(ctx context.Context, prefix string) (refused int, err error)
}

func unsupervised(place filestore.Store) filestore.Store {
	if s, ok := place.(*supervised); ok {
		return s.Store
	}
	return place
}

// listUnarchived leaves out the objects that a restore could not read.
func listUnarchived(ctx context.Context, place filestore.Store, prefix string, found func(string, int64)) error {
	b, ok := unsupervised(place).(bucket)
	if !ok {
		return place.List(ctx, prefix, found)
	}
	if s, ok := place.(*supervised); ok {
		found = s.withProgress(found)
	}
	return b.ListUnarchived(ctx, prefix, found)
}

// abortAbandoned discards the uploads of dead leaders, also of those before a restore. It fails only
// if it has seen one that stays, because keys that may not list uploads are good enough for backups.
func abortAbandoned(ctx context.Context, place filestore.Store) error {
	b, ok := unsupervised(place).(bucket)
	if !ok {
		return nil
	}
	for _, prefix := range []string{allDataDir, listsDir} {
		if refused, err := b.AbortAbandoned(ctx, prefix); refused > 0 {
			return fmt.Errorf("abort %d unfinished uploads: %w", refused, err)
		}
	}
	return nil
}

// freeBytes returns math.MaxInt64 for a place that does not say, such as a bucket.
func freeBytes(ctx context.Context, place filestore.Store) (int64, error) {
	dir, ok := unsupervised(place).(filestore.Dir)
	if !ok {
		return math.MaxInt64, nil
	}
	return shareddir.Do(ctx, string(dir), func(context.Context) (int64, error) {
		if free, total := osfile.Space(string(dir)); total > 0 {
			return free, nil
		}
		return math.MaxInt64, nil
	})
}

// removeEmptyParent undoes the directory that a failed write has made, which no listing would show.
// It also tries after ctx has ended, but not for long.
func removeEmptyParent(ctx context.Context, place filestore.Store, key string) {
	if dir, ok := unsupervised(place).(filestore.Dir); ok {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_ = dir.Delete(ctx, path.Dir(key))
	}
}

// Probe checks that a place has the list and the state of a backup. It reads neither.
func Probe(ctx context.Context, place filestore.Store, series, id string) error {
	info := Info{Series: series, ID: id}
	for _, key := range []string{listKey(info), stateKey(info)} {
		if _, err := place.Size(ctx, key); err != nil {
			return err
		}
	}
	return nil
}
