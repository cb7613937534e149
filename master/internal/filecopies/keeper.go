package filecopies

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/internal/storage/copyfile"
	"github.com/meros-project/meros/master/filestore"
)

const (
	// passEvery is the least pause between two comparisons of the directory with the log.
	passEvery = time.Second
	// The pause between two looks at each copy's file is scanShare times as long as the last one took,
	// within these bounds.
	minScanPause, maxScanPause = 5 * time.Second, 10 * time.Minute
	scanShare                  = 200
)

// Env is what a Keeper needs of its master.
type Env struct {
	// Dir is the master's own directory for files.
	Dir string
	// Shared is the store that the masters use instead, or nil. Copies stay until they are moved there.
	Shared filestore.Store
	// MaxObjects bounds the number of copies.
	MaxObjects int

	Address func() string
	Cluster func() string // empty until the log has been read
	Items   func() *registry.Items
	// Enabled reports whether the log has the feature level of copies.
	Enabled   func() bool
	Members   func(context.Context) ([]election.Member, error)
	Transport http.RoundTripper // to other masters
	Space     func(dir string) (free, total int64)
	Log       *slog.Logger
}

// A Keeper keeps one master's copies. It is safe for concurrent use.
type Keeper struct {
	env      Env
	plain    filestore.Dir
	identity atomic.Value // an *identity
	leading  atomic.Value // the *Store of the last epoch
	scanning sync.Mutex
	scanned  atomic.Bool
	ready    readiness

	mu          sync.Mutex
	held        map[copyfile.Copy]bool // the files in the directory; false for a damaged one
	changed     bool                   // held has changed since the last comparison
	gaps        map[copyfile.Copy]*gap
	writing     map[copyfile.Copy]chan struct{} // closed when the write has ended
	incoming    int64                           // bytes of those writes
	silentUntil map[string]time.Time            // by the address of a master that has not answered
}

// A gap is a copy that the log names, and that this master does not have intact.
type gap struct {
	since    time.Time
	fallback copyfile.Copy // the largest other copy of the key that this master has; the zero value for none

	failure  error     // of the last attempt to read or fetch it
	failedAt time.Time // of the first attempt that failed
	retryAt  time.Time
}

// New returns a Keeper. It touches no disk until there are copies.
func New(env Env) *Keeper {
	return &Keeper{env: env, plain: filestore.Dir(env.Dir), held: map[copyfile.Copy]bool{}, gaps: map[copyfile.Copy]*gap{},
		writing: map[copyfile.Copy]chan struct{}{}, silentUntil: map[string]time.Time{}}
}

// Run keeps the directory in line with the log until ctx ends.
func (k *Keeper) Run(ctx context.Context) {
	var compared *registry.Items
	var scanDue time.Time
	for pause := time.Duration(0); retry.Sleep(ctx, pause); {
		pause = passEvery
		if !k.env.Enabled() {
			continue
		}

		_ = k.load() // each write reports the error
		if began := time.Now(); began.After(scanDue) || k.failsSpotCheck() {
			k.rescan()
			scanDue = time.Now().Add(min(max(minScanPause, scanShare*time.Since(began)), maxScanPause))
		}

		table, began := k.env.Items(), time.Now()
		if k.takeChanged() || table != compared {
			compared = table
			unused := k.compare(table)
			pause = min(max(pause, 50*time.Since(began)), time.Minute) // a long table must not take a core
			for _, c := range unused {                                 // first, for room
				k.remove(c)
			}
		}

		_ = files.Each(ctx, k.dueGaps(), func(ctx context.Context, c copyfile.Copy) error {
			k.fetch(ctx, c)
			return nil
		})
	}
}

func (k *Keeper) takeChanged() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	changed := k.changed
	k.changed = false
	return changed
}

// compare updates the gaps, and returns the copies to remove. A table of any age will do, because the
// floor and the names come from the same one.
func (k *Keeper) compare(table *registry.Items) (unused []copyfile.Copy) {
	wanted := make(map[string]copyfile.Copy, Count(table))
	for c := range named(table) {
		wanted[c.Key] = c
	}
	floor := floorOf(table)

	k.mu.Lock()
	defer k.mu.Unlock()
	for c := range k.gaps {
		if wanted[c.Key] != c {
			delete(k.gaps, c)
		}
	}
	for _, c := range wanted {
		if !k.held[c] {
			k.gapOf(c)
		}
	}

	for c, intact := range k.held {
		successor := k.gaps[wanted[c.Key]]
		switch {
		case wanted[c.Key] == c:
		case successor != nil: // it may be all that is left of a pack
			if intact && c.Size >= successor.fallback.Size {
				successor.fallback = c
			}
		case c.Name < floor:
			unused = append(unused, c)
		}
	}
	return unused
}

// gapOf returns the gap of a copy, which it adds if necessary. The caller holds mu.
func (k *Keeper) gapOf(c copyfile.Copy) *gap {
	if k.gaps[c] == nil {
		k.gaps[c] = &gap{since: time.Now()}
	}
	return k.gaps[c]
}

// gapState returns the zero value for a copy that is no gap.
func (k *Keeper) gapState(c copyfile.Copy) gap {
	k.mu.Lock()
	defer k.mu.Unlock()
	if g := k.gaps[c]; g != nil {
		return *g
	}
	return gap{}
}

func (k *Keeper) dueGaps() (due []copyfile.Copy) {
	now := time.Now()
	k.mu.Lock()
	defer k.mu.Unlock()
	for c, g := range k.gaps {
		if !g.retryAt.After(now) {
			due = append(due, c)
		}
	}
	return due
}

// fetch fills a gap. It reads the intact blocks of a damaged copy too, so that three copies which are
// damaged in different places make a good one.
func (k *Keeper) fetch(ctx context.Context, c copyfile.Copy) {
	began := time.Now()
	content := k.newReader(ctx, c, 0)
	defer content.Close()
	if err := k.write(ctx, c, content); err != nil && ctx.Err() == nil {
		k.recordFailure(c, err, time.Since(began))
	}
}

// recordFailure notes why a copy cannot be had, after an attempt that took so long.
func (k *Keeper) recordFailure(c copyfile.Copy, err error, took time.Duration) {
	if current, _ := lookup(k.env.Items(), c.Key); current != c {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.held[c] {
		return
	}

	g := k.gapOf(c)
	if g.failure == nil {
		g.failedAt = time.Now()
	}
	pause := min(time.Since(g.failedAt)/10, time.Minute)
	if errors.Is(err, errLost) {
		pause = max(pause, 10*took) // each attempt copies all that precedes the damage
	}
	g.failure = err
	g.retryAt = time.Now().Add(pause)
}
