package fileserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/shareddir"
	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/master/filestore"
)

const (
	collectEvery = time.Hour
	// firstCollect is early, because its listing removes the uploads that the last leader left unfinished.
	firstCollect = 2 * time.Minute
	// keepUnused counts within one leadership, so a failover can only delay a deletion.
	keepUnused = 24 * time.Hour
	// keepWhileAway covers what a disconnected framework cannot pin: the results that wait on slaves,
	// and the records of a store outside the cluster.
	keepWhileAway = 7 * 24 * time.Hour
	// keepAfterReturn gives such a framework time to store or renew them.
	keepAfterReturn = collectEvery + 2*files.RenewEvery
)

func (s *Server) anyPins(ctx context.Context) (found bool) {
	_, err := s.cfg.Scan(ctx, func(value []byte) { files.Scan(value, func(files.Ref) { found = true }) })
	return found || err != nil
}

func (s *Server) checkResumed() error {
	if s.cfg.CheckResumed == nil {
		return nil
	}
	return s.cfg.CheckResumed()
}

// collect deletes the files of a space, or of all, that nothing has pinned or used for a time.
func (s *Server) collect(ctx context.Context, space string, unused time.Duration, automatic bool) (freed files.Collected, err error) {
	s.sweeping.Lock()
	defer s.sweeping.Unlock()
	s.mu.Lock()
	rec := s.rec
	s.mu.Unlock()
	if held := s.checkResumed(); held != nil && automatic {
		return freed, nil
	} else if held != nil {
		return freed, files.Errorf(http.StatusConflict, "collect files: %v", held)
	}
	if rec.Paused && automatic {
		return freed, nil
	} else if rec.Paused {
		return freed, files.Errorf(http.StatusConflict, "collection is paused since a snapshot was restored; see meros files resume")
	}
	// The write shows that this master still leads, and so has the newest pins.
	if err := errors.Join(s.probe(ctx), s.save(ctx, rec), s.list(ctx)); err != nil {
		return freed, err
	}
	if space == "" {
		s.abortAbandoned(ctx)
	}
	began := time.Now()
	m := s.newMarker()
	away, err := s.cfg.Scan(ctx, func(value []byte) { files.Scan(value, m.mark) })
	if err != nil {
		return freed, err
	}
	if away {
		s.lastAway = began
	}
	if automatic && began.Sub(s.lastAway) < keepAfterReturn {
		unused = keepWhileAway
	}
	if err := m.follow(ctx); err != nil {
		return freed, err
	}
	var doomed []string
	s.mu.Lock()
	for key, e := range s.index {
		switch {
		case !strings.HasPrefix(key, space), !e.used.Before(began): // pinned, or in use
		case e.used.Before(began.Add(-unused)):
			doomed = append(doomed, key)
		default:
			freed.Spared++
		}
	}
	s.mu.Unlock()
	// A pack that cannot be rewritten holds up no other deletion, which may make the room that it needs.
	var postponed [][]string
	for place, group := range s.groupByPack(doomed) {
		err := s.delete(ctx, group, began.Add(-unused), &freed.Usage, s.content.deleteAll)
		if _, isPack := spaceDirOf(place); err != nil && isPack {
			postponed = append(postponed, group)
		} else if err != nil {
			return freed, err
		}
	}
	for _, group := range postponed {
		err = cmp.Or(err, s.delete(ctx, group, began.Add(-unused), &freed.Usage, s.content.deleteAll))
	}
	if isDiskFull(err) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.diskFullAt = time.Now()
		return freed, files.Errorf(http.StatusInsufficientStorage,
			"the file store's disk has no space to rewrite a pack of small files; free 3 MiB of it, or forget more jobs")
	}
	return freed, err
}

// beginWrite keeps files from being deleted until endWrite, or the index could list a file that was
// deleted just after its upload. The caller of both holds mu.
func (s *Server) beginWrite(refs []files.Ref) error {
	for _, ref := range refs {
		if e := s.index[ref.Key()]; e != nil && e.deleting {
			return errDeleting
		}
	}
	for _, ref := range refs {
		s.writing[ref.Key()]++
	}
	return nil
}

func (s *Server) endWrite(refs []files.Ref) {
	for _, ref := range refs {
		key := ref.Key()
		s.writing[key]--
		if s.writing[key] == 0 {
			delete(s.writing, key)
		}
	}
}

// groupByPack returns the files of each pack together, and each loose file alone.
func (s *Server) groupByPack(keys []string) map[string][]string {
	groups := map[string][]string{}
	for _, key := range keys {
		place := cmp.Or(s.content.lookup(idOf(s.storeKey(key))).pack, key)
		groups[place] = append(groups[place], key)
	}
	return groups
}

// delete removes the files that were not used after a time, and adds them to freed.
func (s *Server) delete(ctx context.Context, keys []string, unlessAfter time.Time, freed *files.Usage,
	remove func(ctx context.Context, storeKeys []string) error,
) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	chosen := map[string]*entry{}
	var storeKeys []string
	s.mu.Lock()
	for _, key := range keys {
		e := s.index[key]
		idle := e != nil && !e.deleting && s.writing[key] == 0
		if idle && e.used.Before(unlessAfter) {
			e.deleting = true
			chosen[key] = e
			storeKeys = append(storeKeys, s.storeKey(key))
		}
	}
	s.mu.Unlock()
	if len(chosen) == 0 {
		return nil
	}
	err := remove(ctx, storeKeys)
	// An abandoned deletion may still take effect, so nobody may be told that the file is there. If it
	// stays, the next listing counts it again.
	abandoned := err != nil && (ctx.Err() != nil || shareddir.IsSilent(err))

	s.mu.Lock()
	defer s.mu.Unlock()
	for key, e := range chosen {
		e.deleting = false
		if err == nil || abandoned {
			s.drop(key)
		}
		if err == nil {
			freed.Files++
			freed.Bytes += e.size
		}
	}
	return err
}

// Move copies all files to another store, and deletes the originals once it has read each copy back.
// Packed files arrive loose. It may be repeated after an interruption.
func Move(ctx context.Context, from, to filestore.Store) (moved files.Usage, err error) {
	var markers, keys []string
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
		case len(parts) == 2 && parts[1] == markerName:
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
	transfer := func(get func(context.Context, string, int64) (io.ReadCloser, error), key string, use func(io.Reader) error) error {
		r, err := get(ctx, key, 0)
		if err != nil {
			return err
		}
		defer r.Close()
		return use(files.Verified(r, files.Content{Digest: key[len(key)-64:], Size: sizes[key]}))
	}
	var damaged error
	for _, key := range keys {
		err := transfer(source.get, key, func(r io.Reader) error { return to.Put(ctx, key, sizes[key], r) })
		if pack := source.lookup(idOf(key)).pack; pack != "" && errors.Is(err, files.ErrDigest) {
			// The pack's other files must arrive before it can be deleted.
			damaged = fmt.Errorf("copy %s: %w; restore or delete %s, whose intact files have been copied", key, err, pack)
			continue
		}
		if err == nil {
			err = transfer(to.Get, key, func(r io.Reader) error { _, err := files.Copy(io.Discard, r); return err })
		}
		if err != nil {
			return moved, fmt.Errorf("copy %s: %w", key, err)
		}
		moved.Files, moved.Bytes = moved.Files+1, moved.Bytes+sizes[key]
	}
	if damaged != nil {
		return moved, damaged
	}
	for _, key := range markers { // last, so that jobs wait until all files have arrived
		if err := to.Put(ctx, key, 1, strings.NewReader("1")); err != nil {
			return moved, err
		}
	}
	for _, key := range slices.Concat(keys, listed.packs, []string{reserveKey(markers[0])}, markers) {
		if err := from.Delete(ctx, key); err != nil {
			return moved, err
		}
	}
	return moved, nil
}

// Holds reports whether a store is or was in use by a cluster, and has not been moved.
func Holds(ctx context.Context, store filestore.Store, cluster string) bool {
	return lookForMarker(ctx, store, cluster) == nil
}

// LacksMarker reports whether a store answers, and is known not to have a cluster's files.
func LacksMarker(ctx context.Context, store filestore.Store, cluster string) bool {
	return errors.Is(lookForMarker(ctx, store, cluster), fs.ErrNotExist)
}

func lookForMarker(ctx context.Context, store filestore.Store, cluster string) error {
	ctx, cancel := silence.Limit(ctx, probeSilence)
	defer cancel()
	_, err := store.Size(ctx, cluster+"/"+markerName)
	return err
}
