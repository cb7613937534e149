package filecopies

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/api/fileserver"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/master/internal/items"
)

// convertEvery is how often the leader of a whole store looks for plain files. Those are left-overs, or
// the history of removed slaves.
const convertEvery = time.Minute

// A plainFile is a file of a master's filestore.Dir.
type plainFile struct {
	Key  string `json:"key"` // within the cluster's directory
	Size int64  `json:"size"`
}

// A conversion is the leader's progress with plain files.
type conversion struct {
	// Only convertIfDue uses these: when the next round is due in a whole store, and after a failure.
	due, retryAt time.Time

	mu       sync.Mutex
	noHolder bool      // in the last round, every master said that it has no plain files of jobs
	left     int       // files of jobs that are known to be left
	since    time.Time // when the first of them were seen
	failure  error     // of the last round
	stalled  time.Time // the first failure since a file was converted; zero for none
}

func (c *conversion) update(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
}

// isConverting reports whether waiting may make the store whole.
func (s *Store) isConverting(ctx context.Context) bool {
	if copying, _ := s.isCopying(ctx); !copying || s.k.env.Shared != nil || isWhole(s.k.env.Items()) {
		return false
	}
	if err := s.term.CheckLevel(ctx); err != nil && !files.IsFailure(err) { // until the upgrade has ended
		return false
	}
	c := &s.conversion
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.noHolder && (c.stalled.IsZero() || time.Since(c.stalled) < giveUpAfter)
}

// isDirShared reports whether this master's directory is the shared store, under whichever name.
func (k *Keeper) isDirShared() bool {
	dir, isDir := k.env.Shared.(filestore.Dir)
	if !isDir {
		return false
	}
	shared, sharedErr := os.Stat(string(dir))
	own, ownErr := os.Stat(k.env.Dir)
	return sharedErr == nil && ownErr == nil && os.SameFile(shared, own)
}

func (k *Keeper) hasPlainMarker(ctx context.Context) (bool, error) {
	_, err := k.plain.Size(ctx, k.cluster()+"/"+fileserver.MarkerName)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil && !k.isDirShared(), err
}

// listUnconverted returns the plain files that are due to become copies. Files of jobs count only with
// their marker, which a move or a restore writes last.
func (k *Keeper) listUnconverted(ctx context.Context) (list []plainFile, err error) {
	marked, err := k.hasPlainMarker(ctx)
	root := k.cluster() + "/"
	prefix := root
	if !marked {
		prefix += ArchiveDir
	}
	if err != nil || k.env.Shared != nil {
		return nil, err
	}

	err = k.plain.List(ctx, prefix, func(key string, size int64) {
		key = strings.TrimPrefix(key, root)
		if key == fileserver.MarkerName || fileserver.IsObject(key) || isArchived(key) && k.env.Enabled() {
			list = append(list, plainFile{key, size})
		}
	})
	return list, err
}

// openPlain returns errLacking if there is no such file.
func (k *Keeper) openPlain(ctx context.Context, key string) (content io.ReadCloser, size int64, err error) {
	if size, err = k.plain.Size(ctx, key); err == nil {
		content, err = k.plain.Get(ctx, key, 0)
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = errLacking
	}
	return content, size, err
}

// findPlainFiles returns the address of a master that has plain files of jobs, or the empty string.
func (k *Keeper) findPlainFiles(ctx context.Context, ignoreSilent bool) (address string, err error) {
	members, err := k.members(ctx)
	for _, m := range members {
		s, silent := k.statusOf(ctx, m)
		if s.Plain {
			return m.Address, nil
		}
		if silent != nil && !ignoreSilent {
			err = fmt.Errorf("another master may have the files: %w; start it, and only if its disk is lost, give them up with meros files resume", silent)
		}
	}
	return "", err
}

// markWhole commits the store's marker, unless a master has plain files: their conversion will.
func (s *Store) markWhole(ctx context.Context, ignoreSilent bool) error {
	if unmarked, err := s.checkHolders(ctx, ignoreSilent); err != nil || !unmarked {
		return err
	}
	return s.change(setState(wholeKey, "1"))
}

// checkHolders reports whether the leader lacks the store's marker, and fails if another master may have it.
func (s *Store) checkHolders(ctx context.Context, ignoreSilent bool) (unmarked bool, err error) {
	isHolder, err := s.k.hasPlainMarker(ctx)
	table := s.k.env.Items()
	if unmarked = !isHolder && !isWhole(table); err != nil || !unmarked || !wasOpened(table) {
		return unmarked, err
	}
	holder, err := s.k.findPlainFiles(ctx, ignoreSilent)
	if holder != "" {
		err = fmt.Errorf("its files are still being copied from master %s", holder)
	}
	return true, err
}

// convertIfDue turns the plain files of all masters into copies.
func (s *Store) convertIfDue(ctx context.Context) {
	c, table := &s.conversion, s.k.env.Items()
	began := time.Now()
	if !wasOpened(table) || began.Before(c.retryAt) || isWhole(table) && began.Before(c.due) {
		return
	}
	copying, _ := s.isCopying(ctx)
	members, err := s.k.members(ctx)
	if !copying || err != nil {
		return
	}

	var failure error
	anyHolder := false
	for _, m := range members {
		marked, err := s.convertFrom(ctx, s.k.holderOf(m))
		anyHolder = anyHolder || marked
		if err != nil && (marked || failure == nil) {
			failure = err
		}
	}

	// A silent master may return with files that were given up, so it is soon asked again.
	if failure != nil { // a long list that does not fit must not take a core
		c.retryAt = time.Now().Add(min(5*time.Since(began), giveUpAfter/3))
	} else if !anyHolder {
		c.due = time.Now().Add(convertEvery)
	}
	c.update(func() {
		c.noHolder = !anyHolder && failure == nil
		c.failure = failure
		switch {
		case failure == nil || isWhole(s.k.env.Items()) && (!anyHolder || c.left == 0):
			c.left, c.since, c.stalled = 0, time.Time{}, time.Time{}
		case c.stalled.IsZero():
			c.stalled = time.Now()
		}
	})
}

// convertFrom converts one master's plain files, and reports whether it had their marker. That goes
// last, so that under another leader jobs wait instead of failing.
func (s *Store) convertFrom(ctx context.Context, holder string) (marked bool, err error) {
	list, err := s.listUnconvertedOf(ctx, holder)
	if err != nil {
		return false, err
	}
	marker := slices.IndexFunc(list, func(f plainFile) bool { return f.Key == fileserver.MarkerName })
	archived := slices.DeleteFunc(slices.Clone(list), func(f plainFile) bool { return !isArchived(f.Key) })
	ofJobs := slices.DeleteFunc(list, func(f plainFile) bool { return !fileserver.IsObject(f.Key) })

	if marked = marker >= 0; marked {
		if err := s.convertJobFiles(ctx, holder, ofJobs); err != nil {
			return true, err
		}
		if err := s.change(setState(wholeKey, "1")); err != nil {
			return true, err
		}
		if err := s.deletePlain(ctx, holder, fileserver.MarkerName); err != nil {
			return true, err
		}
	}
	return marked, files.Each(ctx, archived, func(ctx context.Context, f plainFile) error { return s.convertFile(ctx, holder, f) })
}

// convertJobFiles goes on after a failure, because smaller files may still fit.
func (s *Store) convertJobFiles(ctx context.Context, holder string, list []plainFile) (failure error) {
	c := &s.conversion
	c.update(func() {
		c.noHolder = false
		c.left = len(list)
		c.since = cmp.Or(c.since, time.Now())
	})
	if len(list) > 0 {
		if err := s.term.CheckLevel(ctx); err != nil {
			return err
		}
	}

	err := files.Each(ctx, list, func(ctx context.Context, f plainFile) error {
		err := s.convertFile(ctx, holder, f)
		c.update(func() {
			failure = cmp.Or(failure, err)
			if err == nil {
				c.left--
				c.stalled = time.Time{}
			}
		})
		if fileserver.IsDiskFull(err) {
			return nil
		}
		return err
	})
	return cmp.Or(failure, err)
}

// convertFile deletes a plain file once the log names a copy of its key. A copy that is there already
// is as good, or is a pack that has been rewritten since.
func (s *Store) convertFile(ctx context.Context, holder string, f plainFile) error {
	c, it := lookup(s.k.env.Items(), f.Key)
	var version uint64
	if it != nil {
		if s.k.readThrough(ctx, c, 0) == nil {
			return s.deletePlain(ctx, holder, f.Key)
		}
		version = it.Version
	}
	if f.Size > s.Room() { // without sending it in each round
		return describeFull(fmt.Errorf("the other masters: %w", errNoRoom))
	}

	content, err := s.getPlain(ctx, holder, f.Key)
	if errors.Is(err, errLacking) { // it has been deleted
		return nil
	} else if err != nil {
		return err
	}
	err = s.putCopy(ctx, f.Key, f.Size, content, version)
	_ = content.Close()
	if _, now := lookup(s.k.env.Items(), f.Key); err != nil && (!items.Conflicts(err) || now == nil) {
		return err
	}
	return s.deletePlain(ctx, holder, f.Key)
}

// holderOf returns a master's address, or here.
func (k *Keeper) holderOf(m election.Member) string {
	if k.isSelf(m) {
		return here
	}
	return m.Address
}

func (s *Store) listUnconvertedOf(ctx context.Context, holder string) (list []plainFile, err error) {
	if holder == here {
		return s.k.listUnconverted(ctx)
	}
	err = s.k.ask(ctx, holder, plainListRoute, &list)
	return list, err
}

func (s *Store) getPlain(ctx context.Context, holder, key string) (io.ReadCloser, error) {
	if holder == here {
		content, _, err := s.k.openPlain(ctx, s.k.cluster()+"/"+key)
		return content, err
	}
	return s.k.stream(ctx, request{method: http.MethodGet, address: holder, route: plainRoute, query: url.Values{"key": {key}}})
}

func (s *Store) deletePlain(ctx context.Context, holder, key string) error {
	if holder == here {
		return s.k.plain.Delete(ctx, s.k.cluster()+"/"+key)
	}
	answer, err := s.k.stream(ctx, request{method: http.MethodDelete, address: holder, route: plainRoute, query: url.Values{"key": {key}}})
	if err != nil {
		return err
	}
	return answer.Close()
}
