package poolcore

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/base/describe"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/planner"
	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

const (
	// maxCreating bounds a pool's unconfirmed machines, a gang's aside, so that a slow provider does not
	// collect orders for work that has long started.
	maxCreating = 32
	// lookAhead is how many further demands count when a machine's type is chosen.
	lookAhead = 64
	// maxWork bounds the search of one survey; see planner.Trial.Work.
	maxWork = 10_000_000
	// recoveryWait is how long a new leader adds nothing while slaves are on their way back.
	recoveryWait = 30 * time.Second
	// A demand that leaves an idle machine unused for unusedFor gets none of its type for futileFor.
	unusedFor, futileFor = 5 * time.Minute, time.Hour
	// rounding forgives the error of a sum of prices.
	rounding = 1e-9
)

// pairing is a demand and a type of a pool.
type pairing struct {
	demand     uint64
	pool, kind string
}

// option is a type that a search may add.
type option struct {
	*budget
	pool.Type
	template offer.Slave
	overhead resource.Resources // what tasks that run on every slave will take of it
}

// budget is what a pool has, with the machines that a search has added.
type budget struct {
	p        *group
	machines int
	booting  int // of the machines, those that have no slave yet
	leaving  int // of the machines, those on their way out
	cost     float64
	stop     string // why it adds nothing at all
	refused  bool   // a limit has kept the search from adding a machine
	backlog

	swapping bool       // the search is trying it without some idle machines
	yielding []*machine // idle machines that make way for work
}

// order is machines that are added together.
type order struct {
	options []*option
	reason  string
	size    int  // see jointOrder
	bounded bool // see record
}

func (o order) price() (sum float64) {
	for _, kind := range o.options {
		sum += kind.Price
	}
	return sum
}

// cheaperThan ranks an empty order last, and among equal prices the fewest machines first.
func (o order) cheaperThan(other order) bool {
	if len(o.options) == 0 || len(other.options) == 0 {
		return len(o.options) > 0
	}
	return cmp.Or(compareRates(o.price(), other.price()), len(o.options)-len(other.options)) < 0
}

// search finds the machines to add for one survey. It changes no pool.
type search struct {
	c       *Core
	demands []planner.Waiting
	trial   *planner.Trial
	budgets []*budget
	options []*option        // the cheapest for its size first
	real    int              // slaves of the trial that exist
	owners  map[int]*machine // by slave of the trial; looked up
	types   map[int]*option  // of the imagined slaves; looked up
	idle    []int            // slaves of idle machines
	all     []int

	orders []order
	coming []map[int]bool // the imagined slaves of each demand
	users  map[int]int    // the first demand on each slave; looked up
	limits []string       // why each demand gets no more

	open            map[string][]*machine // see jointOrders; looked up
	failed          []string              // see settleOrders
	bounded         []bool                // by demand: the guarantees of other roles bound it
	owed            []bool                // by demand: the slaves that exist do not cover those guarantees
	placed          []int                 // bounded demands that have found room, one for each set of bounds
	awaitsShortfall bool                  // one of those needs a machine that boots for a guarantee
	// By demand, a type that the provider has refused, and one that guarantees would take.
	refusedBy, owedBy []*option
}

func (c *Core) newSearch(pools []*group) *search {
	s := &search{c: c, demands: c.survey.Demands, trial: planner.NewTrial(c.survey.Forecast, c.cfg.Allocation), owners: map[int]*machine{},
		types: map[int]*option{}, users: map[int]int{}}
	s.real, s.coming, s.limits = s.trial.Slaves(), make([]map[int]bool, len(s.demands)), make([]string, len(s.demands))
	s.open = c.jointOrders()
	s.refusedBy = make([]*option, len(s.demands))
	s.owedBy = make([]*option, len(s.demands))
	for d := range s.demands {
		_, owed := s.trial.Shortfall(d)
		s.owed = append(s.owed, owed)
		s.bounded = append(s.bounded, s.trial.Bounded(d))
	}

	bySlave := map[offer.SlaveID]*machine{} // looked up
	for _, p := range pools {
		b := &budget{p: p, stop: c.stopped(p)}
		s.budgets = append(s.budgets, b)
		first := len(s.options)
		for _, t := range p.def.Types {
			s.options = append(s.options, &option{budget: b, Type: t, template: p.template(t)})
		}
		s.leaveRoom(p, s.options[first:])
		for _, m := range slices.Concat(p.machines, p.unclaimed) {
			b.machines++
			b.cost += m.Price
			bySlave[m.slave().ID] = m
			if !m.stays() {
				b.leaving++
			}
			if i := slices.IndexFunc(p.def.Types, func(t pool.Type) bool { return t.Name == m.Type }); i >= 0 && (m.Phase == creating || m.Phase == booting) {
				s.owners[s.imagine(s.options[first+i])] = m
				b.booting++
			}
		}
	}
	slices.SortStableFunc(s.options, func(a, b *option) int { return cmp.Compare(a.Price/a.worth(), b.Price/b.worth()) })
	for i := range s.trial.Slaves() {
		m := s.owners[i]
		if i < s.real {
			m = bySlave[s.trial.Slave(i).ID]
		}
		switch {
		case m == nil:
		case !m.stays():
			if m.idle() {
				s.trial.Withdraw(m.unreserved())
			}
			continue
		case m.idle():
			s.owners[i], s.idle = m, append(s.idle, i)
			continue
		}
		s.all = append(s.all, i)
	}
	// Idle machines come after the other real ones, as they do for the planner.
	at, _ := slices.BinarySearch(s.all, s.real)
	s.all = slices.Insert(s.all, at, s.idle...)

	// A role may lend its guarantee only while a machine seems to be coming for it.
	for d, w := range s.demands {
		s.owed[d] = s.owed[d] || c.owed[w.Number] && s.retriesForAnother(d)
	}
	return s
}

func (s *search) imagine(o *option) int {
	slave := o.template
	slave.Hostname = fmt.Sprint("new-", s.trial.Slaves())
	slave.Attributes = slices.Clone(slave.Attributes)
	slave.Attributes[1].Text = slave.Hostname // the machine's key
	i := s.trial.Imagine(&slave, o.p.supports[o.Name].Support, o.overhead)
	s.types[i] = o
	return i
}

// worth weighs resources roughly as clouds price them, in cpus. It only compares ways to place the same work.
func worth(q resource.Quantities) float64 {
	const unit = 1000
	return (float64(q.Get(resource.CPUs)) + float64(q.Get(resource.Mem))/8192 + 16*float64(q.Get(resource.GPUs)) + 1) / unit
}

func (o *option) worth() float64 { return worth(o.template.Resources.Quantities()) }

// stopped says why a pool adds no machine at all, as the end of a sentence about it; empty if it may.
func (c *Core) stopped(p *group) string {
	switch {
	case p.Deleting:
		return "is being deleted"
	case p.paused():
		return fmt.Sprintf("is paused, because %d machines in a row did not register", maxFailures)
	case !p.known:
		return "waits for its provider to list its machines"
	case c.survey == nil || c.survey.Recovering && c.now.Sub(c.began) < recoveryWait:
		return "waits for slaves to come back to this master"
	case p.cutOff():
		return "adds nothing while most of its slaves are unreachable or unfit"
	}
	return ""
}

// refusal says why a pool cannot have so many more machines at such a price; empty if it can.
func (b *budget) refusal(machines int, price float64) string {
	switch def := &b.p.def; {
	case b.stop != "":
		return b.stop
	case b.machines+machines > def.Max:
		b.refused = true
		return "is limited by its maximum of " + describe.Count(def.Max, "machine")
	case def.MaxCostPerHour > 0 && b.cost+price > def.MaxCostPerHour+rounding:
		b.refused = true
		return fmt.Sprintf("is limited by its cost of %v an hour", def.MaxCostPerHour)
	}
	return ""
}

// obstacle says why one more machine of a type cannot be added; empty if it can.
func (s *search) obstacle(o *option) string {
	if o.swapping && o.p.suspended(s.c.now, o.Name).Swaps {
		return "has made way for type " + o.Name + " in vain"
	}
	if why := o.refusal(1, o.Price); why != "" || !s.c.now.Before(o.p.avoided[o.Name].until) {
		return why
	}
	return "avoids type " + o.Name + " for now: " + o.p.avoided[o.Name].why
}

func (p *group) serves(role string) bool {
	return len(p.def.Roles) == 0 || slices.ContainsFunc(p.def.Roles, func(r string) bool { return r == role || resource.IsDescendant(role, r) })
}

func (s *search) place(d int, on []int) {
	before := s.trial.Waiting(d)
	used, taken := s.trial.Place(d, on)
	if len(used) > 0 && slices.Max(used) >= s.real && !s.demands[d].Gang {
		o := s.types[slices.Max(used)]
		o.backlog.add(o, before-s.trial.Waiting(d), taken)
	}
	for _, i := range used {
		s.use(d, i)
	}

	alike := func(e int) bool { return s.trial.SameBounds(d, e) }
	if len(used) > 0 && s.bounded[d] && !slices.ContainsFunc(s.placed, alike) {
		s.placed = append(s.placed, d)
	}
}

func (s *search) use(d, slave int) {
	if _, taken := s.users[slave]; !taken {
		s.users[slave] = d
	}
	if slave >= s.real {
		if s.coming[d] == nil {
			s.coming[d] = map[int]bool{}
		}
		s.coming[d][slave] = true
	}
}

// placeOnNew places a demand on slaves that were just added. Those may also let it use older ones that
// guarantees kept free.
func (s *search) placeOnNew(d int, slaves []int) {
	if len(slaves) > 0 && (s.bounded[d] || s.demands[d].Gang) {
		slaves = s.all
	}
	s.place(d, slaves)
}

// run places each demand on the slaves that exist or boot, and adds machines for the rest.
func (s *search) run() {
	for d := range s.demands {
		s.place(d, s.all)
		if s.trial.Waiting(d) > 0 && !s.mayHelp(d) {
			s.trial.Book(d)
		}
	}
	for d := 0; d < len(s.demands) && s.trial.Work() < maxWork; d++ {
		if s.trial.Waiting(d) == 0 {
			continue
		}
		s.placeOnNew(d, s.all[len(s.all)-s.added():])
		for s.trial.Waiting(d) > 0 && s.trial.Work() < maxWork && s.addFor(d) {
		}
	}

	s.claimShortfall()
	for _, b := range s.budgets {
		if !slices.ContainsFunc(s.budgets, func(o *budget) bool { return len(o.yielding) > 0 }) {
			s.makeWay(b)
		}
		s.reachMinimum(b)
	}
}

// added counts the machines of the orders.
func (s *search) added() (n int) {
	for _, o := range s.orders {
		n += len(o.options)
	}
	return n
}

// mayHelp reports whether a new machine could take some of a demand that has not found room.
func (s *search) mayHelp(d int) bool { return s.trial.Work() > maxWork || len(s.candidates(d)) > 0 }

func (s *search) order(next order) (slaves []int) {
	for _, o := range next.options {
		o.machines, o.booting, o.cost = o.machines+1, o.booting+1, o.cost+o.Price
		slaves = append(slaves, s.imagine(o))
	}
	s.orders, s.all = append(s.orders, next), append(s.all, slaves...)
	return slaves
}

// grow adds machines, and tells the planner what is on its way. failed is from settleOrders.
func (c *Core) grow(failed []string) {
	maps.DeleteFunc(c.futile, func(_ pairing, until time.Time) bool { return !c.now.Before(until) })
	s := c.newSearch(c.pools)
	s.failed = failed

	bounded := map[uint64]time.Time{}
	c.owed = map[uint64]bool{}
	for d, w := range s.demands {
		c.owed[w.Number] = s.owed[d]
		if s.bounded[d] {
			bounded[w.Number] = cmp.Or(c.bounded[w.Number], c.now)
		}
	}
	c.bounded = bounded

	if len(c.pools) > 0 {
		s.run()
	}
	pending := map[*group]int{} // looked up
	for _, p := range c.pools {
		p.limit = ""
		for _, m := range p.machines {
			m.wantedFor = ""
			m.yields = false
			if m.unconfirmed() {
				pending[p]++
			}
		}
	}
	for _, b := range s.budgets {
		b.p.atLimit = b.refused
		for _, m := range b.yielding {
			m.yields = true
			b.p.swapped = c.now
		}
		if len(s.demands) > 0 && b.stop == "" && slices.ContainsFunc(s.limits, func(why string) bool { return why != "" }) {
			b.p.limit = b.refusal(1, slices.MinFunc(b.p.def.Types, byPrice).Price)
		}
		s.orderAhead(b)
	}
	for _, order := range s.orders {
		if pending[order.options[0].p] < maxCreating {
			for _, o := range order.options {
				pending[o.p]++
			}
			c.buy(order, s.open[order.reason])
			delete(s.open, order.reason)
		}
	}
	for _, p := range c.pools {
		s.reportUnserved(p)
	}
	s.keepForRetries()
	s.keepWanted()
	s.keepForGuarantees()
	c.supply(s)
}

// create adds a machine. why has the fields that say what it is for.
func (c *Core) create(p *group, t pool.Type, why record) {
	m := &machine{key: c.newKey(p), record: record{Pool: p.def.Name, Type: t.Name, Digest: digest(t), Phase: creating, Created: c.now, Since: c.now,
		Price: t.Price, Added: why.Added, Order: why.Order, Bounded: why.Bounded, Join: c.join}}
	p.add(m)
	c.saveMachine(m)
	// It has one timeout to be confirmed and one to boot, and elections may prolong both.
	c.save.Tokens = append(c.save.Tokens, Token{m.Pool, m.key, c.now.Add(2*p.bootTimeout() + time.Hour)})
	c.emit(Note{"machine creating", m.Pool, m.key, t.Name + " " + shownReason(m.Added)})
}

// keepWanted keeps the idle machines that waiting work will use, unless it could have long since.
func (s *search) keepWanted() {
	c := s.c
	for _, i := range s.idle {
		m := s.owners[i]
		d, used := s.users[i]
		awaitsBoot := used && (len(s.coming[d]) > 0 || s.bounded[d] && s.awaitsShortfall)
		if !used || awaitsBoot || m.wantedSince.Before(m.idleSince) {
			m.wantedSince = c.now
		}
		if !used {
			continue
		}
		key := pairing{s.demands[d].Number, m.Pool, m.Type}
		if c.now.Sub(m.wantedSince) > unusedFor+c.Horizon() {
			c.futile[key] = c.now.Add(futileFor)
		}
		if !c.now.Before(c.futile[key]) {
			m.wantedFor = fmt.Sprintf("%.64q", s.demands[d].ID)
		}
	}
}

// sentence says what the pools do for a demand; empty if nothing.
func (s *search) sentence(d int) string {
	n := len(s.coming[d])
	if n == 0 {
		return s.limits[d]
	}
	text := fmt.Sprintf("%d machines are booting", n)
	if n == 1 {
		text = "1 machine is booting"
	}
	first := slices.Min(slices.Collect(maps.Keys(s.coming[d])))
	text += " in pool " + s.types[first].p.def.Name
	if m := s.owners[first]; m != nil && m.unconfirmed() {
		text = "pool " + m.Pool + " waits for its provider to confirm " + describe.Count(n, "machine")
	}
	if s.trial.Waiting(d) > 0 && s.limits[d] != "" {
		text += "; " + s.limits[d]
	}
	return text
}

// supply sends the sentences that have changed.
func (c *Core) supply(s *search) {
	var changed []mastercore.Supply
	next := map[uint64]mastercore.Supply{}
	for d, w := range s.demands {
		now := mastercore.Supply{Demand: w.Number, Text: s.sentence(d), Coming: len(s.coming[d]) > 0}
		if now.Text == "" {
			continue
		}
		if next[w.Number] = now; c.supplies[w.Number] != now {
			changed = append(changed, now)
		}
	}
	for _, number := range slices.Sorted(maps.Keys(c.supplies)) {
		if _, still := next[number]; !still {
			changed = append(changed, mastercore.Supply{Demand: number})
		}
	}
	if c.supplies = next; len(changed) > 0 {
		c.emit(Supply{mastercore.Supplied{Demands: changed}})
	}
}
