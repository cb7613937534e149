package filecopies

import (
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
		return s.tooManyObjects()
	}
	return nil
}

func (s *Store) tooManyObjects() error { return fileserver.TooManyObjects(s.k.env.MaxObjects) }

// describeFull gives the error of a full disk its status and its advice.
func describeFull(err error) error {
	if !isDiskFull(err) {
		return err
	}
	full := files.Errorf(http.StatusInsufficientStorage, "the file store is full")
	return fmt.Errorf("%w: %w; enlarge the masters' disks, or forget jobs and run meros files collect", full, err)
}

// Room returns how many more bytes enough of the other voters can take to make a majority. It lets an
// upload be refused before it is sent. A master that has not said is taken to have room.
func (s *Store) Room() int64 {
	s.mu.Lock()
	known := s.rooms
	s.mu.Unlock()
	if len(known) == 0 {
		return math.MaxInt64
	}

	others, _ := s.k.others(s.term.Context)
	var rooms []int64
	for _, m := range others {
		if room, ok := known[m.Address]; ok && m.Voter {
			rooms = append(rooms, room)
		} else if m.Voter {
			rooms = append(rooms, math.MaxInt64)
		}
	}
	if len(rooms) == 0 {
		return math.MaxInt64
	}
	slices.Sort(rooms)
	needed := (len(rooms) + 1) / 2
	return rooms[len(rooms)-needed]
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
			var other status
			if s.k.ask(ctx, m.Address, statusRoute, &other) == nil {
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
