// Package streak counts how often in a row the same work has failed. A count makes the next attempt
// longer, and a long streak is a problem that operators should see.
package streak

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

const (
	// A streak is reported once it has minFailures that span minSpan. The quick retries during an
	// election do not.
	minFailures = 3
	minSpan     = 10 * time.Second
	// linger is how long a streak is still reported after its next failure was due.
	linger = 10 * time.Minute
	// maxKeys bounds a Set. The streak that has been quiet longest makes room.
	maxKeys = 256
	// maxDoublings bounds Factor.
	maxDoublings = 6
)

// A Streak is a series of failures without a success between them.
type Streak struct {
	Key   any
	Count int
	Since time.Time // of the first failure
	Err   error     // of the last

	last     time.Time
	interval time.Duration // between the last two
}

// String continues a sentence such as "has failed to pull an image".
func (s Streak) String() string {
	return fmt.Sprintf("%d times in a row: %.350s", s.Count, s.Err.Error())
}

// A Set holds streaks by keys, which must be comparable. It is safe for concurrent use, and its zero
// value is ready.
type Set struct {
	mu      sync.Mutex
	streaks map[any]Streak
}

// Record counts a failure. A nil error ends the key's streak.
func (s *Set) Record(key any, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		delete(s.streaks, key)
		return
	}
	now := time.Now()
	streak, known := s.streaks[key]
	if !known {
		s.makeRoom()
		streak = Streak{Key: key, Since: now, last: now}
	}
	streak.Count++
	streak.Err = err
	streak.interval = now.Sub(streak.last)
	streak.last = now
	s.streaks[key] = streak
}

func (s *Set) makeRoom() {
	if s.streaks == nil {
		s.streaks = map[any]Streak{}
	}
	if len(s.streaks) < maxKeys {
		return
	}
	var quietest Streak
	for _, streak := range s.streaks {
		if quietest.Count == 0 || streak.last.Before(quietest.last) {
			quietest = streak
		}
	}
	delete(s.streaks, quietest.Key)
}

// Clear ends all streaks.
func (s *Set) Clear() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.streaks)
}

// Factor returns by how much to multiply the next attempt's time limit. It doubles with each failure,
// up to 64.
func (s *Set) Factor(key any) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return 1 << min(s.streaks[key].Count, maxDoublings)
}

// Repeated returns the streaks that are a problem, oldest first.
func (s *Set) Repeated() (list []Streak) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, streak := range s.streaks {
		long := streak.Count >= minFailures && streak.last.Sub(streak.Since) >= minSpan
		if long && time.Since(streak.last) < streak.interval+linger {
			list = append(list, streak)
		}
	}
	slices.SortFunc(list, func(a, b Streak) int { return a.Since.Compare(b.Since) })
	return list
}
