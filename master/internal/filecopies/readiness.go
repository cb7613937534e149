package filecopies

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/api/fileserver"
	"github.com/meros-project/meros/internal/core/registry"
)

// giveUpAfter is how long a copy, or the conversion, must have failed before a master is ready without it.
const giveUpAfter = 30 * time.Second

type readiness struct {
	filled atomic.Bool // stays set until copies vanish from the disk

	mu         sync.Mutex
	awaited    map[string]bool // keys; nil until the master has caught up with the log and the conversion
	unanswered time.Time       // since when the leader does not say whether it converts; zero if it does
}

func (r *readiness) reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.awaited = nil
	r.filled.Store(false)
}

// IsFilled reports whether this master has the copies that it lacked when it had caught up, except
// those that it cannot get. Later uploads do not count. Call it only once the elector is ready.
// Without caughtUp, a table that knows of no file store may just be old.
func (k *Keeper) IsFilled(ctx context.Context, caughtUp bool) bool {
	if k.ready.filled.Load() || !caughtUp && !wasOpened(k.env.Items()) {
		return true
	}
	if k.awaitsConversion(ctx) {
		return false
	}
	table := k.env.Items()
	if Count(table) > 0 {
		_ = k.load() // each write reports the error
	}

	k.ready.mu.Lock()
	defer k.ready.mu.Unlock()
	if k.ready.awaited == nil {
		k.ready.awaited = map[string]bool{}
		for c := range named(table) {
			k.ready.awaited[c.Key] = true
		}
	}
	for key := range k.ready.awaited {
		if c, it := lookup(table, key); it != nil && !k.hasIntact(c) && !k.gapState(c).isBlocked() {
			return false
		}
		delete(k.ready.awaited, key)
	}
	k.ready.filled.Store(true)
	return true
}

// isBlocked reports whether waiting for a copy is in vain.
func (g gap) isBlocked() bool {
	if g.failure == nil {
		return false
	}
	return fileserver.IsDiskFull(g.failure) || errors.Is(g.failure, errLost) || time.Since(g.failedAt) >= giveUpAfter
}

// awaitsConversion reports whether plain files are about to become copies, as after growth or a restore.
func (k *Keeper) awaitsConversion(ctx context.Context) bool {
	if table := k.env.Items(); k.env.Shared != nil || isWhole(table) || !wasOpened(table) {
		return false
	}
	leader, err := k.leaderStatus(ctx)

	k.ready.mu.Lock()
	defer k.ready.mu.Unlock()
	if err == nil {
		k.ready.unanswered = time.Time{}
		return leader.Converting
	}
	if k.ready.unanswered.IsZero() {
		k.ready.unanswered = time.Now()
	}
	return time.Since(k.ready.unanswered) < giveUpAfter
}

func (k *Keeper) leaderStatus(ctx context.Context) (leader status, err error) {
	members, err := k.members(ctx)
	i := slices.IndexFunc(members, func(m election.Member) bool { return m.Leader })
	switch {
	case err != nil:
		return leader, err
	case i < 0:
		return leader, errors.New("no leader is known")
	case members[i].Level != 0 && members[i].Level < registry.FileCopiesLevel: // it converts nothing
		return leader, nil
	}
	return k.statusOf(ctx, members[i])
}

// WasFilled reports whether IsFilled has nothing left to wait for.
func (k *Keeper) WasFilled() bool { return k.ready.filled.Load() }
