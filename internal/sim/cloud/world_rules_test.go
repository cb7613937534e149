package cloud_test

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/sim/cloud"
	"github.com/meros-project/meros/offer"
)

// The rules read the cloud's instances, the slaves' processes and the pools' problems. They do their
// own arithmetic, from docs/pools.md and docs/sharing.md.
const (
	// settleTime covers an order that times out, a type that is avoided, an idle time and a boot.
	settleTime = worldBootTimeout + (3+3+1)*time.Minute
	// watchTime is how long work that stays waiting is watched. The slowest cycle takes an hour.
	watchTime = 80 * time.Minute
	// longestSpare is the idle time of a pool that has none set.
	longestSpare = 45 * time.Minute
	// mostWaves is how often waits of 10, 20 and 40 minutes let a refused type be tried in watchTime.
	mostWaves = 3
)

// An observation is the state of a run at one moment.
type observation struct {
	*run
	changed  time.Time         // the last start, end, submission or fault, including those to come
	waiting  []int             // tasks, by work
	used     map[string]int    // cpus, by role and with the roles below; "." is the cluster
	reserved map[string]int    // likewise
	lastBusy map[int]time.Time // by slave
	listed   []offer.Problem
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func charge(account map[string]int, role string, cpus int) {
	for ; role != "."; role = path.Dir(role) {
		account[role] += cpus
	}
	account["."] += cpus
}

func (r *run) observe() *observation {
	o := &observation{run: r, used: map[string]int{}, reserved: map[string]int{}, lastBusy: map[int]time.Time{}, listed: r.driver.Core.Problems()}
	for _, k := range r.w.Work {
		o.waiting = append(o.waiting, k.Count)
		o.changed = later(o.changed, r.began.Add(k.At))
	}
	for _, f := range r.w.Faults {
		o.changed = later(o.changed, r.began.Add(f.At+f.For))
	}

	for _, guest := range r.guests {
		for _, p := range guest.Processes() {
			k, running := r.w.Work[workOf(p.Task)], p.Ended.IsZero()
			o.changed = later(o.changed, cmp.Or(p.Ended, p.Began.Add(k.Runs)))
			o.lastBusy[p.Slave] = later(o.lastBusy[p.Slave], cmp.Or(p.Ended, r.world.Now()))
			if running || p.Exit.Success() {
				o.waiting[workOf(p.Task)]--
			}
			if running {
				charge(o.used, k.Role, k.Size[0])
			}
			if running && k.Volume {
				charge(o.reserved, k.Role, k.Size[0])
			}
		}
	}
	for _, v := range r.world.Volumes() {
		o.lastBusy[v.Slave] = r.world.Now()
	}
	return o
}

func (o *observation) expect(holds bool, rule, format string, args ...any) {
	if !holds {
		o.Fatalf("rule %s, at %v: %s\n%v\n%s\nqueue:\n%sproblems: %v", rule, o.since(o.began), fmt.Sprintf(format, args...),
			o.w, strings.Join(o.log, "\n"), o.queue(), o.problems())
	}
}

// check applies all rules, and reports whether the world is over.
func (o *observation) check() (over bool) {
	o.checkSafety()
	still := o.since(o.changed)
	if still < settleTime {
		return false
	}

	o.checkPace()
	spare := o.checkIdle()
	waits := slices.Max(o.waiting) > 0
	for i, n := range o.waiting {
		if n > 0 {
			o.checkServed(i)
		}
	}
	for _, p := range o.listed {
		o.expect(waits && (p.Code == "pool-capacity" || p.Code == "pool-guarantee"), "stale", "%s: %s", p.Code, p.Message)
	}
	return still > watchTime || !waits && spare == 0
}

func (o *observation) busy(in *cloud.Instance) bool { return o.lastBusy[in.Slave].Equal(o.world.Now()) }

// fleet sums up a pool's instances that pass a test.
func (o *observation) fleet(p worldPool, test func(*cloud.Instance) bool) (machines, cost, cpus int) {
	for _, t := range p.Types {
		for _, in := range o.cloud.Instances {
			if in.Type == t.Name && test(in) {
				machines++
				cost += t.Price
				cpus += t.Size[0]
			}
		}
	}
	return machines, cost, cpus
}

func (p worldPool) allows(machines, cost int) bool {
	return machines <= p.Max && (p.MaxCost == 0 || cost <= p.MaxCost)
}

// checkSafety: no machine goes with work or data, and the limits held whenever one was made.
func (o *observation) checkSafety() {
	o.expect(o.cloud.Killed == 0, "safety", "a machine was deleted with its tasks")
	for _, made := range o.cloud.Instances {
		o.expect(!made.Machine.Ended || !o.busy(made), "safety", "%s was deleted with a volume", made.Key)
		for _, p := range o.w.Pools {
			machines, cost, _ := o.fleet(p, func(in *cloud.Instance) bool {
				return !in.Made.After(made.Made) && (!in.Machine.Ended || in.Ended.After(made.Made))
			})
			o.expect(p.allows(machines, cost), "limits", "%s had %d machines that cost %d", p.Name, machines, cost)
		}
	}
}

// checkPace: while nothing starts or ends, only a refusal explains a purchase, and ever less often.
func (o *observation) checkPace() {
	waves := 0
	var last time.Time
	for _, in := range o.cloud.Instances {
		inVain := in.Made.After(o.changed.Add(settleTime)) && o.since(in.Made) > 3*time.Minute
		if inVain && in.Made.Sub(last) > worldBootTimeout+2*time.Minute {
			waves++
			last = in.Made
		}
	}
	o.expect(waves <= mostWaves*len(o.cloud.Refused), "pace", "machines were bought %d times for nothing", waves)
}

// checkIdle: a machine outstays its idle time only for the minimum, or for an unlent guarantee beside a
// busy machine. That also finds leaks. It returns the number of idle machines above the minimums.
func (o *observation) checkIdle() (spare int) {
	overdue, allBusy := 0, 0
	for _, p := range o.w.Pools {
		running, _, _ := o.fleet(p, func(in *cloud.Instance) bool { return !in.Machine.Ended })
		busy, _, _ := o.fleet(p, o.busy)
		old, _, _ := o.fleet(p, func(in *cloud.Instance) bool {
			return !in.Machine.Ended && o.since(later(in.Made, o.changed)) > cmp.Or(p.Idle, longestSpare)+settleTime
		})
		spare += max(0, running-max(p.Min, busy))
		overdue += max(0, old-max(p.Min, busy))
		allBusy += busy
	}
	forGuarantees := 0
	if o.unmetBelow(".", o.used, false) > 0 {
		forGuarantees = allBusy
	}
	o.expect(overdue <= forGuarantees, "idle", "%d machines run nothing", overdue)
	return spare
}

// unmetBelow returns the cpus that the guarantees below a role lack, by an account.
func (o *observation) unmetBelow(top string, account map[string]int, lentToo bool) (sum int) {
	for _, q := range o.w.Roles {
		if path.Dir(q.Name) != top {
			continue
		}
		own := 0
		if lentToo || !q.Lent {
			own = q.Guarantee - account[q.Name]
		}
		sum += max(own, o.unmetBelow(q.Name, account, lentToo))
	}
	return sum
}

// next returns how many tasks of some work must start together.
func (k worldWork) next() int {
	if k.Gang {
		return k.Count
	}
	return 1
}

func isWithin(role, top string) bool { return strings.HasPrefix(role+"/", top+"/") }

// lack returns how many cpus beyond total some work needs below a role, to leave guarantees their due.
func (o *observation) lack(k worldWork, top string, total int, account map[string]int, lentToo bool) int {
	cpus := k.next() * k.Size[0]
	before := o.unmetBelow(top, account, lentToo)
	charge(account, k.Role, cpus)
	defer charge(account, k.Role, -cpus)

	unmet := o.unmetBelow(top, account, lentToo)
	if before-unmet == cpus { // all of it is its own guarantee
		unmet = 0
	}
	return account[top] + unmet - total
}

func (o *observation) overLimit(k worldWork) bool {
	return slices.ContainsFunc(o.w.Roles, func(q worldRole) bool {
		return q.Limit > 0 && isWithin(k.Role, q.Name) && o.lack(k, q.Name, q.Limit, o.used, false) > 0
	})
}

// shortfall returns the cpus that guarantees would lack if some work got added cpus and no idle machine.
func (o *observation) shortfall(k worldWork, added int) int {
	total := added
	for _, s := range o.w.Fixed {
		total += s[0]
	}
	for _, p := range o.w.Pools {
		_, _, cpus := o.fleet(p, o.busy)
		total += cpus
	}

	lack := max(0, o.lack(k, ".", total, o.used, false))
	if k.Volume && slices.ContainsFunc(o.w.Roles, func(q worldRole) bool { return q.Lent }) {
		lack = max(lack, o.lack(k, ".", total, o.reserved, true))
	}
	return lack
}

// checkServed: work does not wait while a pool's limits allow its machines, unless a problem says why.
func (o *observation) checkServed(work int) {
	k := o.w.Work[work]
	retrying := slices.ContainsFunc(o.cloud.Instances, func(in *cloud.Instance) bool { return o.since(in.Made) < 2*time.Minute })
	if o.overLimit(k) || retrying {
		return
	}

	for _, p := range o.w.Pools {
		busy, cost, _ := o.fleet(p, o.busy)
		for _, t := range p.Types {
			each := t.Size.holds(k.Size)
			if each == 0 || p.Role != "" && !isWithin(k.Role, p.Role) {
				continue
			}
			allows := func(n int) bool { return p.allows(busy+n, cost+n*t.Price) }
			own := (k.next() + each - 1) / each
			further := (o.shortfall(k, own*t.Size[0]) + t.Size[0] - 1) / t.Size[0]

			guaranteed := further > own || !allows(own+further)
			refused := (guaranteed || o.cloud.Refused[t.Name] > 0) && o.lists("pool-capacity")
			explained := refused || guaranteed && o.lists("pool-guarantee")
			o.expect(!allows(own) || explained, "served", "work %d waits for %d+%d of %s", work, own, further, t.Name)
		}
	}
}

func (o *observation) lists(code string) bool {
	return slices.ContainsFunc(o.listed, func(p offer.Problem) bool { return p.Code == code })
}
