package queue

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/meros-project/meros/offer"
)

// recordOverhead is about what the record of a job that has run takes besides its ID, data and options.
const recordOverhead = entryOverhead + 128

// A Share bounds the room that a tenant's open jobs take, in the store and in memory. The records of
// ended jobs have a limit of their own.
type Share struct {
	// Names has the names of the tenant's jobs, and prefixes that end in "*".
	Names []string
	// Roles is as in a job.Filter. It tells apart tenants that share a name.
	Roles []string
	MiB   int
	// PoolMiB is the room for everybody's open jobs, or zero. A tenant must leave as much of it free
	// as it takes itself, so those that come first cannot fill it.
	PoolMiB int
	// Scales says that both are defaults for a store of defaultStoreMiB, which follow its limit.
	Scales bool `json:",omitempty"`
	// Jobs bounds the number of open jobs after a submission; zero means no bound. It is relayed to
	// the leader, but not stored.
	Jobs int `json:",omitempty"`
}

// Resized brings the store's limit in bytes.
type Resized struct{ Limit int64 }

// ReadLimit asks for a Resized.
type ReadLimit struct{}

func (Resized) event()    {}
func (ReadLimit) effect() {}

// awaitLimit sets a request aside, once, if it exceeds a share that follows the store's limit. The
// limit may have risen since it was read, as it does when the last master has reported.
func (q *Queue) awaitLimit(r *Request) bool {
	scales := r.Share != nil && r.Share.Scales && q.cfg.HotBytes > 0
	if !scales || r.limitRead || q.checkShare(r) == nil {
		return false
	}
	r.limitRead = true
	if len(q.requests.overShare) == 0 {
		q.effect(ReadLimit{})
	}
	q.requests.overShare = append(q.requests.overShare, r)
	return true
}

// resized keeps the last limit if the master has not named one.
func (q *Queue) resized(limit int64) {
	q.storeLimit = cmp.Or(limit, q.storeLimit)
	q.ledger.peakLimit = max(q.ledger.peakLimit, limit)
	for _, b := range q.ledger.tenants() {
		q.saveShare(b, b.mib)
	}

	waiting := q.requests.overShare
	q.requests.overShare = nil
	for _, r := range waiting {
		q.serveNow(r)
	}
}

// defaultStoreMiB is the limit of a store whose masters keep all values in memory.
const defaultStoreMiB = 256

// minShare is what a tenant may take however full the pool is. It is less in a smaller store.
const minShare = 1 << 20

// An allowance is a Share in bytes.
type allowance struct{ own, pool, least int64 }

// scaled returns the share in a store with this limit, which is zero if it is not known.
func (s Share) scaled(limit int64) allowance {
	mib := int64(1 << 20)
	if s.Scales && limit > 0 {
		mib = limit / defaultStoreMiB
	}
	return allowance{own: int64(s.MiB) * mib, pool: int64(s.PoolMiB) * mib, least: min(mib, minShare)}
}

// ofMemory returns the same part of so much memory as the share is of a default store. A job takes more
// there than in the store, so a low cap leaves the usual quarter. A high one leaves operators an eighth.
func (s Share) ofMemory(bytes int64) allowance {
	s.MiB = min(max(s.MiB, defaultStoreMiB/4), defaultStoreMiB/8*7)
	s.Scales = true
	return s.scaled(bytes)
}

// chargeFor estimates the room that a job takes besides its template. An array is charged for all its
// members from the start: it keeps each that fails, and it cannot be refused later.
func chargeFor(id string, input int, o *options) int32 {
	once, each, records := input, recordOverhead+len(id), 1
	if o != nil {
		if o.member > 0 {
			return 0
		}
		for _, dependency := range o.after {
			once += len(dependency)
		}
		for _, l := range o.labels {
			each += len(l.Key) + len(l.Value)
		}
		for _, h := range o.headers {
			each += len(h.Key) + len(h.Value)
		}
		if o.array != nil {
			records, once = records+o.array.Len(), once+len(o.array.Indices)
		}
	}
	return int32(min(int64(once)+int64(each)*int64(records), math.MaxInt32))
}

// charge adds an open job to the bytes of its name. A template counts once for all its jobs.
func (q *Queue) charge(j *record) {
	if j.template.open == 0 {
		q.addBytes(j, len(j.template.text))
	}
	j.template.open++
	j.charged = chargeFor(j.id, j.data.len(), j.options)
	q.addBytes(j, int(j.charged))
	q.surcharge(j, q.index.familyBytes(j))
}

// refund undoes charge.
func (q *Queue) refund(j *record) {
	j.template.open--
	if j.template.open == 0 {
		q.addBytes(j, -len(j.template.text))
	}
	q.addBytes(j, -int(j.charged))
}

func (q *Queue) addBytes(j *record, n int) {
	j.blocks[1].term.bytes += int64(n)
	q.charged += int64(n)
}

// checkShare refuses a request whose new jobs would exceed its Share, of the store or of memory.
func (q *Queue) checkShare(r *Request) error {
	s := r.Share
	if s == nil {
		return nil
	}
	signal := int64(q.newSignalBytes(r))
	more := amounts{stored: signal, memory: q.newFootprint(r.items)} // a signal may be what frees memory
	for i := range r.items {
		if it := &r.items[i]; q.jobs[it.ID()] == nil {
			more.stored += int64(len(it.text)) + int64(chargeFor(it.ID(), len(it.data()), it.options()))
		}
	}
	var own amounts
	var terms []*term
	for name, t := range q.index.names.Scan {
		if t.memory > 0 && matchesName(s.Names, name) {
			terms = append(terms, t)
			own.stored += t.bytes
			own.memory += t.memory
		}
	}
	failures := q.ledger.failuresIn(s.Roles)
	_, clogging := q.stuck.clogged()
	excess := q.ledger.tenantsExcess()
	all := amounts{stored: q.charged - excess.stored, memory: q.ledger.account.open() - excess.memory - clogging}
	check := func(own amounts) error {
		if err := s.check("the store", s.scaled(q.storeLimit), own.stored, all.stored, more.stored); err != nil {
			return err
		}
		err := s.check("the launcher's memory", s.ofMemory(q.ledger.bytesAt(submitMark)), own.memory+failures, all.memory, more.memory)
		if err != nil && failures > 0 {
			return fmt.Errorf("%w; your failed jobs count in memory with %.1f MiB, until you retry or forget them", err, float64(failures)/(1<<20))
		}
		return err
	}
	err := check(own)
	if err != nil && len(s.Roles) > 0 { // counting by role visits each job, so it comes second
		err = check(amountsInRoles(terms, s.Roles))
	}
	return err
}

// checkJobCap refuses more jobs beyond Share.Jobs. The HTTP API has counted them already, but could not
// see the requests that were in flight.
func (q *Queue) checkJobCap(s *Share, more int) error {
	if s == nil || s.Jobs == 0 || more == 0 {
		return nil
	}
	var terms []*term
	own := more
	for name, t := range q.index.names.Scan {
		if open := t.count(openStates); open > 0 && matchesName(s.Names, name) {
			terms = append(terms, t)
			own += open
		}
	}

	if own > s.Jobs && len(s.Roles) > 0 { // counting by role visits each job, so it comes second
		own = more
		for _, t := range terms {
			for range t.matching(&selector{states: openStates, roles: s.Roles}) {
				own++
			}
		}
	}
	if own > s.Jobs {
		return TooManyJobs("jobs of yours", s.Jobs)
	}
	return nil
}

// TooManyJobs is the refusal of a submission that would exceed a cap.
func TooManyJobs(whose string, most int) error {
	return offer.Refuse(offer.ReasonLimitReached, fmt.Sprintf("there would be too many %s that have not ended (allowed: %d)", whose, most))
}

// check refuses more bytes for a tenant that has own of all that are taken.
func (s Share) check(what string, room allowance, own, all, more int64) error {
	limit := room.own
	left := max(room.pool-all-more, room.least)
	crowded := room.pool > 0 && left < limit
	if crowded {
		limit = left
	}
	if more == 0 || own+more <= limit {
		return nil
	}
	source := "the policy's"
	if s.Scales {
		source = "the default of the policy's"
	}
	allowed := fmt.Sprintf("by %s cap store_mib: %v", source, math.Round(float64(room.own)/(1<<20)*100)/100)
	if crowded {
		allowed = fmt.Sprintf("while %s is crowded: %.1f", what, float64(limit)/(1<<20))
	}
	return offer.Refuse(offer.ReasonLimitReached, fmt.Sprintf("launcher: your jobs that have not ended would take %.1f MiB of %s "+
		"(allowed %s); all jobs that you may change count; wait for some to end, or submit less at once", float64(own+more)/(1<<20), what, allowed))
}

// amountsInRoles counts the open jobs, with the children that they keep.
func amountsInRoles(terms []*term, roles []string) (n amounts) {
	counted := map[*template]bool{}
	for _, t := range terms {
		states := openStates
		if t.nested != nil {
			states = allStates
		}
		for j := range t.matching(&selector{states: states, roles: roles}) {
			if j.usage.isOpen() {
				n.memory += int64(j.footprint)
			}
			if j.settled() {
				continue
			}
			if !counted[j.template] {
				counted[j.template] = true
				n.stored += int64(len(j.template.text))
				n.memory += int64(j.template.footprint)
			}
			n.stored += int64(j.charged)
		}
	}
	return n
}

// Members, children and the runs of schedules have the role of what made them, so the queue knows a
// tenant's work by its role. It learns of the share from the tenant's submissions.

// sharePrefix is followed by a role. The value is its Share.MiB in decimal, and after a space the
// store's peak limit in bytes, if that is known.
const sharePrefix = Prefix + "share/"

// tenant returns the budget of the job's role, or nil.
func (j *record) tenant() *budget {
	if j.template == nil {
		return nil
	}
	return j.template.tenant
}

// noteShare follows work that was admitted in a role. The share is nil unless it is a tenant's.
func (q *Queue) noteShare(role string, s *Share) {
	// A tenant that may use the default role shares that with the program.
	if s == nil || len(s.Roles) == 0 || slices.Contains(s.Roles, "") || role == "" {
		return
	}
	b := q.ledger.byRole[role]
	if b == nil {
		b = q.ledger.addTenant(role)
		q.adoptRole(b)
	}
	q.saveShare(b, s.MiB)
}

// saveShare stores the peak limit too, because a new leader reads a low limit while a master is down.
func (q *Queue) saveShare(b *budget, mib int) {
	if b.mib == mib && b.peak == q.ledger.peakLimit {
		return
	}
	b.mib = mib
	b.peak = q.ledger.peakLimit

	value := strconv.Itoa(mib)
	if b.peak > 0 {
		value += " " + strconv.FormatInt(b.peak, 10)
	}
	q.journal.writeSetting(sharePrefix+b.role, []byte(value))
}

func (q *Queue) loadShare(role, value string) (err error) {
	b := q.ledger.addTenant(role)
	mib, peak, hasPeak := strings.Cut(value, " ")
	if b.mib, err = strconv.Atoi(mib); err != nil || !hasPeak {
		return err
	}
	b.peak, err = strconv.ParseInt(peak, 10, 64)
	q.ledger.peakLimit = max(q.ledger.peakLimit, b.peak)
	return err
}

// adoptRole moves the jobs that a role has already into its new budget.
func (q *Queue) adoptRole(b *budget) {
	var jobs []*record
	for j := range q.index.all.in(allStates) {
		if j.role() == b.role {
			jobs = append(jobs, j)
			q.setFootprint(j, uncounted, amounts{})
		}
	}
	for _, j := range jobs {
		if j.settled() {
			j.leaveHeap()
		}
		q.recount(j)
	}
}

// tenantOf decodes a stored template only if there are tenants.
func (q *Queue) tenantOf(t *template) *budget {
	if len(q.ledger.byRole) == 0 {
		return nil
	}
	t.loadSummary()
	return q.ledger.byRole[t.role]
}
