package stores

import (
	"cmp"
	"fmt"
	"math"
	"path/filepath"
	"sync"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/api/masterhttp"
	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/host/memory"
	"github.com/meros-project/meros/internal/storage/valuefiles"
	"github.com/meros-project/meros/offer"
)

const (
	defaultEach, defaultAll = mastercore.DefaultMaxStoreBytes, mastercore.DefaultMaxAllStoreBytes
	// limitsFor is how long the limits are used before they are computed again.
	limitsFor = 200 * time.Millisecond
	// diskCopies is how often a stored byte may be on a master's disk: in the value files with their
	// garbage, in the log, and in two snapshots and one that is being written.
	diskCopies = 6
	// diskReserve is what must stay free besides the room for the next snapshot and its log.
	diskReserve = 128 << 20
	// smallStore is the most that a store may have to take new work while memory is short.
	smallStore = 16 << 20
	// refuseNewWork is a limit, in bytes, that no submission fits.
	refuseNewWork = 1
)

// A Limiter decides how large the frameworks' stores may grow. The leader puts the result into
// each commit, so all masters apply the same limits.
type Limiter struct {
	each, all   int64 // Config.MaxStore and MaxStores
	maxSnapshot int64 // zero if the default limits never rise
	budget      memory.Budget
	dir         string
	files       *valuefiles.Files // nil without a directory
	use         func() registry.StoreUse
	space       func(dir string) (free, total int64)
	registry    func() *registry.View
	watch       storeWatch

	mu       sync.Mutex
	peers    []masterhttp.Room
	polled   bool              // peers has all other masters
	granted  registry.StoreUse // the sizes when they were last within raised limits, or at the start
	raised   bool              // they were when the limits were last computed
	current  Limits
	computed time.Time
}

// Limits are in bytes. NewWork is a further limit on each store, for commits that add new work.
type Limits struct {
	each, all, newWork int64
	lowMemory, lowDisk bool // why newWork is lowered
}

// Env is what a Limiter needs of its master.
type Env struct {
	MaxStore, MaxStores int64 // zero for the defaults
	Elector             election.Elector
	Budget              memory.Budget
	Values              *Values
	ValueDir            string
	Use                 func() registry.StoreUse
	Registry            func() *registry.View
}

// NewLimiter returns a Limiter that has not heard from the other masters yet.
func NewLimiter(env Env) *Limiter {
	l := &Limiter{each: env.MaxStore, all: env.MaxStores, budget: env.Budget, dir: env.ValueDir, files: env.Values.Files,
		use: env.Use, registry: env.Registry, space: osfile.Space}
	if e, is := env.Elector.(election.SnapshotLimiter); is && l.files != nil && l.budget > 0 {
		l.maxSnapshot = e.MaxSnapshot()
	}
	return l
}

// Room returns what this master can hold.
func (l *Limiter) Room() (room masterhttp.Room) {
	use := l.use()
	inMemory := use.Bytes
	if l.files != nil {
		values, err := l.files.Use()
		inMemory -= values.Cold
		free, total := l.space(filepath.Dir(filepath.Clean(l.dir)))
		room.LowDisk = err != nil || total > 0 && free < diskReserve+2*use.Bytes
		// At least two of the copies are on the disk already.
		room.Capacity = min((free+2*use.Bytes)/diskCopies, l.maxSnapshot/8*7)
	}
	// A launcher in this process has the values again.
	room.LowMemory = l.budget.Exceeded(2*inMemory + int64(use.Entries)*memory.EntryBytes)
	return room
}

// Observe takes the latest reports of the other masters. Complete says that none is missing.
func (l *Limiter) Observe(peers []masterhttp.Room, complete bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.peers, l.polled = peers, complete
}

// BeginEpoch notes the sizes that earlier leaders have allowed.
func (l *Limiter) BeginEpoch() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.granted, l.computed = l.use(), time.Time{}
}

// Current returns the limits for the next commit.
func (l *Limiter) Current() Limits {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.computed) >= limitsFor {
		l.current, l.computed = l.compute(l.smallestRoom(), l.use()), time.Now()
	}
	return l.current
}

func (l *Limiter) smallestRoom() masterhttp.Room {
	room := l.Room()
	// Stores beyond the default limits show that all masters have reported before. A backlog must go on
	// taking work after a restart that one master has not survived.
	grown := l.granted.Largest > defaultEach || l.granted.Bytes > defaultAll
	if !l.polled && !grown {
		room.Capacity = 0
	}
	for _, peer := range l.peers {
		room.Capacity = min(room.Capacity, peer.Capacity)
		room.LowDisk = room.LowDisk || peer.LowDisk
		room.LowMemory = room.LowMemory || peer.LowMemory
	}
	return room
}

func (l *Limiter) compute(room masterhttp.Room, use registry.StoreUse) Limits {
	var capacity int64
	if !room.LowMemory && !room.LowDisk {
		capacity = room.Capacity
	}
	// One store leaves the others what it would by default, or a quarter on a small disk.
	each := max(capacity-(defaultAll-defaultEach), capacity/4*3, defaultEach)
	raised := capacity > 0 && use.Largest <= each && use.Bytes <= max(capacity, defaultAll)
	if raised || l.raised { // the stores have grown under the last limits until now
		l.granted = use
	}
	l.raised = raised
	out := Limits{each: cmp.Or(l.each, each), lowMemory: room.LowMemory, lowDisk: room.LowDisk}
	out.all = cmp.Or(l.all, max(capacity, defaultAll, l.each))
	out.newWork = earlyLimit(out.each)
	switch {
	case room.LowDisk:
		out.newWork = refuseNewWork
	case room.LowMemory: // small stores are not the cause
		out.newWork = min(out.newWork, smallStore, max(int64(l.budget)/32, 1))
	case use.Bytes > earlyLimit(out.all):
		out.newWork = refuseNewWork
	}
	// Work that was accepted under higher limits keeps the room to end.
	if l.each == 0 && l.maxSnapshot > 0 && l.granted.Largest > defaultEach {
		out.each = max(out.each, l.granted.Largest/8*9)
	}
	if l.all == 0 && l.maxSnapshot > 0 && l.granted.Bytes > defaultAll {
		out.all = max(out.all, l.granted.Bytes/8*9)
	}
	return out
}

// Describe tells a framework how much its store can hold, and what is short.
func (l Limits) Describe(page *kvtable.Excerpts) {
	page.Limit = min(l.each, l.all)
	page.LowMemory, page.LowDisk = l.lowMemory, l.lowDisk
}

// earlyLimit is the part of a limit that new work may fill.
func earlyLimit(limit int64) int64 { return limit - limit/16 }

// Apply returns a commit with its limits. Own is that of the principal, or zero.
func (l Limits) Apply(asked *message.CommitStore, own int64) *message.CommitStore {
	out := *asked
	out.Limit, out.Total = min(l.each, cmp.Or(own, math.MaxInt64)), l.all
	if out.Admits {
		out.Limit, out.Total = min(earlyLimit(out.Limit), l.newWork), earlyLimit(out.Total)
	}
	if asked.Limit > 0 {
		out.Limit = min(out.Limit, asked.Limit)
	}
	return &out
}

// Problems says why this master has new work refused.
func (l *Limiter) Problems() (list []offer.Problem) {
	room := l.Room()
	if room.LowMemory {
		list = append(list, offer.Problem{Code: "master-memory-low", Severity: offer.SeverityWarning, Kind: "master",
			Message: fmt.Sprintf("is near its memory budget of %d MiB, so large stores refuse new work", l.budget>>20),
			Advice:  "Let jobs end, or give the node more memory. A Go program should call meros.LimitMemory with that budget."})
	}
	if room.LowDisk {
		list = append(list, offer.Problem{Code: "master-disk-low", Severity: offer.SeverityCritical, Kind: "master",
			Message: fmt.Sprintf("is short of disk space for %s, so all stores refuse new work", l.dir),
			Advice:  "Let jobs end, or free or add space. A master needs 128 MiB and twice the size of the stores."})
	}
	return list
}

// TenantShare is what a tenant without a cap may keep in all its frameworks' stores.
func (l *Limiter) TenantShare() int64 { return max(cmp.Or(l.each, defaultEach), l.Current().all/4) }
