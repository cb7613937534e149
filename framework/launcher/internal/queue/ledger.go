package queue

import (
	"slices"

	"github.com/meros-project/meros/internal/base/envelope"
)

// A mark is a percentage of the memory that jobs may take. As the load passes one mark after another,
// the queue deletes records, refuses new jobs, and then delays accepted ones. Each kind of work stops
// at a lower mark than the work that it leads to, so accepted work can end. Results and clean-ups
// never wait, and no open job is ever deleted. A record is young for Config.KeepAtLeast after its end.
type mark int64

const (
	// historyMark is the room that successes keep beside any backlog, outside the load. Failures keep
	// as much against accepted work.
	historyMark mark = 5

	evictMark  mark = 50 // the oldest successes are deleted, unless young; unread results from 73
	submitMark mark = 68 // submissions are refused
	beginMark  mark = 74 // top-level jobs do not begin, since records grow; those that have begun go on
	childMark  mark = 79 // running jobs cannot add children
	stepMark   mark = 84 // children do not begin, and young successes are deleted too, unless unread

	// In each budget one parent, of the oldest workflow that waits, holds the reserve. That exempts its
	// children from the two marks above. If the holder is idle, the reserve passes to another parent.
	handOverMark mark = 88 // it no longer does, and all attempts wait while time alone will free memory
	reserveMark  mark = 95 // the holder cannot add children either; work may stall, which MemoryLow reports

	// unlimited is the default of Config.Memory.
	unlimited = 1 << 50
)

// A usage says why a record is in memory. A child that its parent still needs has the parent's.
type usage uint8

const (
	uncounted    usage = iota // it is being deleted
	forBacklog                // a top-level job that has not begun
	forProgress               // any other job that has not ended, or whose clean-up has failed
	forFailures               // a failed job, and the ancestors that it keeps
	forSuccesses              // a job that has succeeded or was cancelled
	forUnread                 // a success that would have been deleted if its result had been read
	usages
)

func (u usage) isOpen() bool { return u == forBacklog || u == forProgress }

// An account has the bytes that jobs take, by usage. One of memory includes what a master needs for
// their records, since any replica may come to run both.
type account [usages]int64

func (a *account) open() int64  { return a[forBacklog] + a[forProgress] }
func (a *account) ended() int64 { return a[forFailures] + a[forSuccesses] + a[forUnread] }
func (a *account) owed() int64  { return a.open() + a[forFailures] }
func (a *account) total() int64 { return a.open() + a.ended() }

// amounts are the bytes that jobs take in the store and in memory.
type amounts struct{ stored, memory int64 }

// A budget is room that jobs may have to wait for: the launcher's memory, a tenant's share of memory
// and of the store, or a tree's share of memory. A job with a share needs room in the launcher's too.
type budget struct {
	// These fields are zero except for a tenant.
	role     string
	mib      int     // its Share.MiB
	peak     int64   // the ledger.peakLimit that is stored with it
	account  account // its part of ledger.account
	stored   account // what its jobs take in the store
	expected int     // the number of its jobs that may return a result into the store

	claimants // the ledger only asks whether any job waits
}

// A ledger counts the bytes that jobs take, and says how many more each kind of work may take. Asking
// changes nothing. The queue acts on the answers, and tries a delayed job again twice a second.
type ledger struct {
	memory    int64   // Config.Memory
	peakLimit int64   // the store's highest limit since there are tenants, or under this leader
	account   account // the memory of all jobs

	launcher *budget
	budgets  []*budget // the launcher's, and then the tenants'
	byRole   map[string]*budget
}

func newLedger(memory, storeLimit int64) ledger {
	launcher := new(budget)
	return ledger{memory: memory, peakLimit: storeLimit, launcher: launcher, budgets: []*budget{launcher}, byRole: map[string]*budget{}}
}

func (l *ledger) tenants() []*budget { return l.budgets[1:] }

func (l *ledger) addTenant(role string) *budget {
	b := &budget{role: role}
	l.byRole[role] = b
	l.budgets = append(l.budgets, b)
	return b
}

// dropIdleTenants forgets the tenants that take no memory, and returns their roles.
func (l *ledger) dropIdleTenants() (roles []string) {
	l.budgets = slices.DeleteFunc(l.budgets, func(b *budget) bool {
		idle := b != l.launcher && b.account.total() == 0
		if idle {
			delete(l.byRole, b.role)
			roles = append(roles, b.role)
		}
		return idle
	})
	return roles
}

// take counts bytes, whether or not there is room for them. The tenant may be nil.
func (l *ledger) take(tenant *budget, u usage, bytes amounts) {
	if u == uncounted {
		return
	}
	l.account[u] += bytes.memory
	if tenant != nil {
		tenant.account[u] += bytes.memory
		tenant.stored[u] += bytes.stored
	}
}

func (l *ledger) release(tenant *budget, u usage, bytes amounts) {
	l.take(tenant, u, amounts{stored: -bytes.stored, memory: -bytes.memory})
}

func (l *ledger) bytesAt(m mark) int64 { return l.memory / 100 * int64(m) }

// load is what counts against the marks. Old unread results do not: they are deleted to make room.
func (l *ledger) load() int64 {
	return l.account.owed() + max(l.account[forSuccesses]-l.bytesAt(historyMark), 0)
}

// roomBelow returns the bytes that accepted work may add. A backlog that was accepted with more memory
// must still be worked off, so its excess is left out.
func (l *ledger) roomBelow(m mark) int64 {
	excess := max(l.account[forBacklog]-l.bytesAt(submitMark), 0)
	return l.bytesAt(m) + excess - l.load()
}

// roomToSubmit returns the bytes that submissions may add. The excess of tenants does not count against
// others, as long as their jobs could still begin.
func (l *ledger) roomToSubmit() int64 {
	return min(l.bytesAt(submitMark)+l.tenantsExcess().memory, l.bytesAt(beginMark-1)) - l.load()
}

// successLimit returns the bytes that successes may keep below a mark.
func (l *ledger) successLimit(m mark) int64 {
	return max(l.bytesAt(m)-l.account.owed(), l.bytesAt(historyMark))
}

// failureLimit is where failed jobs lose their stacks and earlier attempts, and then the oldest are
// deleted. Below it they give way only to accepted work that nothing else can make room for.
func (l *ledger) failureLimit() int64 { return l.bytesAt(submitMark) / 2 }

// stuckLimit is where a function gets no new calls, if its calls that need a repair take so much.
// Failures get a half, one such function three eighths and one tree a quarter, so any two leave
// others room.
func (l *ledger) stuckLimit() int64 { return l.bytesAt(submitMark) / 8 * 3 }

// crowdedStuckLimit replaces stuckLimit once all functions together have reached that. Otherwise an
// outage that breaks three functions would fill the room.
func (l *ledger) crowdedStuckLimit() int64 { return l.bytesAt(submitMark) / 4 }

// roomInTree is roomBelow for one job's descendants, which take so many bytes. Their reserve has no end.
func (l *ledger) roomInTree(bytes int64, m mark) int64 {
	if m >= handOverMark {
		return unlimited
	}
	return l.bytesAt(m)/4 - bytes
}

// lastingBytes returns the memory that time alone does not free.
func (l *ledger) lastingBytes() int64 {
	return min(l.account.owed(), l.account.open()+l.failureLimit())
}

// shareOf returns the memory that submissions may fill in a tenant's budget: by default a quarter.
func (l *ledger) shareOf(b *budget) int64 {
	return Share{MiB: b.mib}.ofMemory(l.bytesAt(submitMark)).own
}

// storeShareOf is shareOf for the store. The default cap follows the store's limit, and a lower one
// leaves as much. A store whose limit is not known is all in memory, which bounds it.
//
// It goes by the peak limit. The limit falls while a master is short of memory or disk space, and that
// must neither stall accepted work nor expire failed jobs.
func (l *ledger) storeShareOf(b *budget) int64 {
	if b.role == "" || l.peakLimit == 0 {
		return unlimited
	}
	if b.mib == defaultStoreMiB/4 {
		return l.peakLimit / 4
	}
	return max(int64(b.mib)<<20, l.peakLimit/4)
}

// isOverShare reports whether a tenant's schedules and arrays must slow down. It accepts nil.
func (l *ledger) isOverShare(tenant *budget) bool {
	if tenant == nil {
		return false
	}
	return tenant.account.owed() > l.shareOf(tenant) || tenant.stored.open() > l.storeShareOf(tenant)
}

// roomIn is roomBelow for the launcher's budget or a tenant's.
func (l *ledger) roomIn(b *budget, m mark) int64 {
	if b == l.launcher {
		return l.roomBelow(m)
	}
	return min(l.roomInMemory(b, m), l.roomInStore(b, m))
}

// roomInMemory is one part of a tenant's roomIn. The reserve reaches half of all memory.
func (l *ledger) roomInMemory(b *budget, m mark) int64 {
	return b.account.roomInShare(m, l.shareOf(b), l.memory, l.memory/2)
}

// roomInStore is the other part. The reserve reaches five eighths of the store, so it holds a branch
// as large as a default share, and leaves another tenant that much.
func (l *ledger) roomInStore(b *budget, m mark) int64 {
	room := b.stored.roomInShare(m, l.storeShareOf(b), l.peakLimit, l.peakLimit/8*5)
	if m <= beginMark {
		return room
	}
	// Results cannot be refused, and a whole window of steps may run before the first is known.
	return room - int64(b.expected)*envelope.MaxReport
}

// roomInShare returns the room below a tenant's mark. Its marks lie above its share of the whole, half
// as far as the launcher's lie above submitMark.
func (a *account) roomInShare(m mark, share, whole, reserveEnd int64) int64 {
	limit := max(share, a[forBacklog]) + whole/100*int64(m-submitMark)/2
	if m == reserveMark {
		limit = max(limit, reserveEnd)
	}
	excessFailures := max(a[forFailures]-share/2, 0) // see hasExcessFailures
	return limit - a.open() - excessFailures
}

// waitsForStore reports whether a tenant has jobs that wait, and less room in the store than in memory.
func (l *ledger) waitsForStore(b *budget) bool {
	return b.waiting() > 0 && l.roomInStore(b, childMark) < l.roomInMemory(b, childMark)
}

// hasExcessFailures reports whether a tenant's failed jobs must give way, since they take half of its
// share. In the store they do so only for its own accepted work.
func (l *ledger) hasExcessFailures(b *budget) bool {
	inMemory := b.account[forFailures] > l.shareOf(b)/2
	inStore := b.stored[forFailures] > l.storeShareOf(b)/2
	return inMemory || inStore && l.waitsForStore(b)
}

// tenantsExcess returns what the open jobs of tenants take beyond their shares.
func (l *ledger) tenantsExcess() (bytes amounts) {
	for _, b := range l.tenants() {
		bytes.memory += max(b.account.open()-l.shareOf(b), 0)
		bytes.stored += max(b.stored.open()-l.storeShareOf(b), 0)
	}
	return bytes
}

// failuresIn returns the memory of the failed jobs in a tenant's roles.
func (l *ledger) failuresIn(roles []string) (bytes int64) {
	for _, b := range l.tenants() {
		if slices.Contains(roles, b.role) {
			bytes += b.account[forFailures]
		}
	}
	return bytes
}
