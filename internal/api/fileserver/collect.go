package fileserver

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"net/http"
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
	if IsDiskFull(err) {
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

// WriteMarker says that a store has a cluster's files. It follows the last of them.
func WriteMarker(ctx context.Context, store filestore.Store, cluster string) error {
	return store.Put(ctx, cluster+"/"+MarkerName, 1, strings.NewReader("1"))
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
	_, err := store.Size(ctx, cluster+"/"+MarkerName)
	return err
}
