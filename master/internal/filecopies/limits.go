package filecopies

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/api/fileserver"
	"github.com/meros-project/meros/internal/proto/files"
)

// roomsEvery is how often the leader asks the other masters for their free space.
const roomsEvery = 5 * time.Second

// Objects returns how many files and packs have copies, and how many may.
func (s *Store) Objects() (used, limit int) { return Count(s.k.env.Items()), s.k.env.MaxObjects }

func (s *Store) checkObjects(key string) error {
	_, replaced := lookup(s.k.env.Items(), key)
	if used, limit := s.Objects(); used >= limit && replaced == nil {
		return fileserver.TooManyObjects(limit)
	}
	return nil
}

// describeFull gives the error of a full disk its status and its advice.
func describeFull(err error) error {
	if !fileserver.IsDiskFull(err) {
		return err
	}
	full := files.Errorf(http.StatusInsufficientStorage, "the file store is full")
	return fmt.Errorf("%w: %w; enlarge the masters' disks, or forget jobs and run meros files collect", full, err)
}

// A room is how many more bytes another voter can take.
type room struct {
	address string
	bytes   int64
}

// rankRooms returns the other voters, the roomiest first. Those that have not said have unknown bytes.
func (s *Store) rankRooms(unknown int64) (ranked []room) {
	s.mu.Lock()
	known := s.rooms
	s.mu.Unlock()

	others, _ := s.k.others(s.term.Context)
	for _, m := range others {
		bytes, said := known[m.Address]
		if !said {
			bytes = unknown
		}
		if m.Voter {
			ranked = append(ranked, room{m.Address, bytes})
		}
	}
	slices.SortStableFunc(ranked, func(a, b room) int { return cmp.Compare(b.bytes, a.bytes) })
	return ranked
}

// Room returns how many more bytes enough of the other voters can take to make a majority. It lets an
// upload be refused before it is sent. A master that has not said is taken to have room.
func (s *Store) Room() int64 {
	ranked := s.rankRooms(math.MaxInt64)
	if len(ranked) == 0 {
		return math.MaxInt64
	}
	needed := (len(ranked) + 1) / 2
	return ranked[needed-1].bytes
}

// Successor implements fileserver.Copies.
func (s *Store) Successor(bytes int64) string {
	ranked := s.rankRooms(math.MinInt64)
	majority := (len(ranked)+1)/2 + 1
	if len(ranked) < majority || ranked[majority-1].bytes < bytes {
		return ""
	}
	return ranked[0].address
}

func (s *Store) pollRooms(ctx context.Context) {
	if copying, _ := s.isCopying(ctx); !copying || !wasOpened(s.k.env.Items()) {
		return
	}
	others, _ := s.k.others(ctx)
	rooms := map[string]int64{}
	var polls sync.WaitGroup
	for _, m := range others {
		polls.Go(func() {
			if other, err := s.k.statusOf(ctx, m); err == nil {
				s.mu.Lock()
				defer s.mu.Unlock()
				rooms[m.Address] = other.Room
			}
		})
	}
	polls.Wait()

	s.mu.Lock()
	defer s.mu.Unlock()
	s.rooms = rooms
}
