package poolcore

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/base/describe"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/offer"
)

// problemAfter is how many calls in a row must fail before that is a problem.
const problemAfter = 3

// silentAfter is how long calls may go unanswered before that is a problem.
const silentAfter = 50 * time.Second

// Statuses describes the pools, by name.
func (c *Core) Statuses(now time.Time) []pool.Status {
	c.now = now
	list := []pool.Status{}
	for _, p := range c.pools {
		st := pool.Status{Pool: p.def, Deleting: p.Deleting, Paused: p.paused(), Message: cmp.Or(c.stopped(p), p.limit), Hours: p.Hours, Cost: p.Cost,
			Machines: []pool.MachineStatus{}}
		if f := p.failure(1); f.text != "" {
			st.Message = "gets an error from its provider: " + f.text
		}
		for _, t := range p.def.Types {
			ts := pool.TypeStatus{Name: t.Name, Resources: cmp.Or(p.Sizes[t.Name], t.Resources), Learnt: p.Sizes[t.Name] != ""}
			if a := p.avoided[t.Name]; now.Before(a.until) {
				ts.AvoidedUntil, ts.AvoidedBecause = a.until.UTC(), cmp.Or(a.said, a.why)
			}
			st.Types = append(st.Types, ts)
		}
		idle := p.idleMachines()
		surplus := p.surplus()
		for _, m := range slices.Concat(p.machines, p.unclaimed) {
			ms := pool.MachineStatus{Key: m.key, ID: m.ID, Type: m.Type, Slave: m.slave().ID, Created: m.Created.UTC(), Hours: c.hours(m),
				Cost: c.hours(m) * m.Price, Added: shownReason(m.Added)}
			ms.State, ms.Kept = c.describe(p, m, p.idleTime(len(idle)-slices.Index(idle, m)))
			if surplus[m] && ms.State == pool.Busy {
				ms.Kept += ", and takes no more because it " + overLimit
			}
			st.Machines, st.Hours, st.Cost, st.CostPerHour = append(st.Machines, ms), st.Hours+ms.Hours, st.Cost+ms.Cost, st.CostPerHour+m.Price
		}
		list = append(list, st)
	}
	return list
}

func (c *Core) describe(p *group, m *machine, idleTime time.Duration) (pool.State, string) {
	left := func(since time.Time, limit time.Duration) time.Duration {
		return max(0, limit-c.now.Sub(since)).Round(time.Second)
	}
	switch {
	case m.Phase == "":
		return pool.Unclaimed, "has no record and no slave, so it is left alone"
	case m.Phase == creating:
		return pool.Creating, "waits for the provider"
	case m.Phase == booting:
		return pool.Booting, fmt.Sprintf("its slave has %v left to register", left(m.Since, p.bootTimeout()))
	case m.Phase == deleting:
		return pool.Deleting, m.Removed
	case !m.present():
		return pool.Unreachable, "may still run tasks"
	case m.Phase == removing:
		return pool.Removing, m.Removed
	case !m.idle():
		return pool.Busy, "runs " + describe.Count(m.slave().Work, "task")
	case m.reserved():
		return pool.Idle, "has a persistent volume or a reservation"
	case m.wantedFor != "":
		return pool.Idle, "is needed for " + withoutNumber(m.wantedFor)
	case m.forGuarantee:
		return pool.Idle, "is kept free for an unlent guarantee while the machines added with it are busy"
	case left(m.idleSince, idleTime) > 0:
		return pool.Idle, fmt.Sprintf("has %v of its idle time left", left(m.idleSince, idleTime))
	}
	return pool.Idle, "is needed for the minimum of " + describe.Count(p.def.Min, "machine")
}

// failure returns how the provider fails, if it has so often in a row.
func (p *group) failure(times int) failure {
	for _, k := range []*calls{&p.deletions, &p.creations, &p.listings} {
		if k.failures >= times {
			return k.failure
		}
	}
	return p.rejected
}

// silentSince returns when the provider stopped answering, or zero.
func (p *group) silentSince(now time.Time) time.Time {
	for _, k := range []*calls{&p.deletions, &p.creations, &p.listings} {
		if k.inFlight > 0 && now.Sub(k.unanswered) >= silentAfter {
			return k.unanswered
		}
	}
	return time.Time{}
}

// ScaledToZero reports whether a pool has no slave by design, and would add one for waiting work.
func (c *Core) ScaledToZero() bool {
	return slices.ContainsFunc(c.pools, func(p *group) bool {
		if p.def.Max == 0 {
			return false
		}
		return p.def.Min == 0 && !p.Deleting && !p.paused() && p.failure(problemAfter).text == "" &&
			slices.ContainsFunc(p.def.Types, func(t pool.Type) bool { return !c.now.Before(p.avoided[t.Name].until) }) &&
			!slices.ContainsFunc(p.machines, func(m *machine) bool { return m.Phase == running && m.stays() })
	})
}

// vanished returns the machines of an earlier leader that this one has heard nothing of, from their
// slaves or from the provider. It does not wait for the slaves to be unreachable, because the leader
// holds that back while most are silent.
func (c *Core) vanished(p *group) (list []*machine) {
	if !p.known || c.now.Sub(c.began) <= recoveryWait {
		return nil
	}
	for _, m := range p.machines {
		silent := len(m.slaves) > 0 && !m.present()
		unlisted := !m.listed && m.Created.Before(c.began)
		if m.Phase != deleting && silent && unlisted {
			list = append(list, m)
		}
	}
	return list
}

// Problems lists what an operator must see to.
func (c *Core) Problems() (list []offer.Problem) {
	add := func(name string, p offer.Problem) {
		p.Severity, p.Kind, p.Subject = offer.SeverityWarning, "pool", name
		list = append(list, p)
	}
	for _, p := range c.pools {
		name := p.def.Name
		if p.paused() {
			add(name, offer.Problem{Code: "pool-paused", Message: c.stopped(p),
				Advice: "Its machines were deleted. Read the boot log that the provider has kept (local: DIR/deleted.logs), and check that " +
					"machines reach the masters. Setting the pool again resumes it."})
		}
		if problem, over := p.excess(); over {
			add(name, problem)
		}
		if f := p.failure(problemAfter); f.text != "" {
			add(name, offer.Problem{Code: "pool-provider", Since: f.since, Message: "gets an error from its provider: " + f.text,
				Advice: "Check the provider's credentials and limits, and the pool's settings."})
		} else if since := p.silentSince(c.now); !since.IsZero() {
			add(name, offer.Problem{Code: "pool-provider", Since: since, Message: "gets no answer from its provider",
				Advice: "Check the leader's link to the provider."})
		} else if p.capacityProblem.Code != "" {
			add(name, p.capacityProblem)
		}
		if p.guaranteeProblem.Code != "" {
			add(name, p.guaranteeProblem)
		}
		lost := slices.DeleteFunc(slices.Clone(p.machines), func(m *machine) bool { return m.Phase == deleting || !m.slave().Lost })
		if vanished := c.vanished(p); len(vanished) > 0 {
			add(name, offer.Problem{Code: "pool-unreachable",
				Message: "has " + describe.Count(len(vanished), "machine") + " that its provider does not list and whose slave is silent",
				Advice: "A restored snapshot brings back the records of deleted machines. meros pool show " + name +
					" lists them. For each that no longer exists, run as for the first: meros gone " + string(vanished[0].slave().ID)})
		} else if len(lost) > 0 {
			add(name, offer.Problem{Code: "pool-unreachable", Message: "pays for " + describe.Count(len(lost), "machine") + " whose slave is unreachable",
				Advice: "meros pool show " + name + " lists them. To have one deleted, run: meros gone " + string(lost[0].slave().ID)})
		}
		if len(p.unclaimed) > 0 && c.now.Sub(p.unclaimed[0].Created) > leaderGrace {
			add(name, offer.Problem{Code: "pool-unclaimed", Since: p.unclaimed[0].Created,
				Message: "has " + describe.Count(len(p.unclaimed), "machine") + " with no record and no slave",
				Advice:  "meros pool show " + name + " lists them. Delete those that you do not need at the provider."})
		}
	}
	unknown := map[string]int{}
	for _, s := range cmp.Or(c.survey, &mastercore.Survey{}).PoolSlaves {
		if c.pool(s.Pool) == nil && s.Pool != "" && !s.Lost {
			unknown[clip(s.Pool, 64)]++
		}
	}
	for _, name := range slices.Sorted(maps.Keys(unknown))[:min(len(unknown), pool.MaxPools)] {
		add(name, offer.Problem{Code: "pool-unknown", Message: "does not exist, but has " + describe.Count(unknown[name], "slave") + ", which nothing will remove",
			Advice: "Set the pool again, and it adopts them. Or delete their machines at the provider."})
	}
	return list
}

// Plan says what a valid pool would do, in place of the one of its name, as of the last survey. It
// changes nothing and calls no provider.
func (c *Core) Plan(def pool.Pool) (pool.Plan, error) {
	plan := pool.Plan{Add: []pool.Addition{}, Remove: []string{}, Unserved: []string{}}
	if err := c.check(def); err != nil {
		return plan, err
	}
	p := *cmp.Or(c.pool(def.Name), newGroup(def))
	p.redefine(def)
	p.known = true
	dry := *c
	dry.bounded = nil
	dry.futile = map[pairing]time.Time{}
	s := dry.newSearch(append(slices.DeleteFunc(slices.Clone(c.pools), func(o *group) bool { return o.def.Name == def.Name }), &p))
	s.run()
	plan.CostPerHour = s.budgets[len(s.budgets)-1].cost
	for _, order := range s.orders {
		for _, o := range order.options {
			if o.p != &p {
				continue
			}
			i := slices.IndexFunc(plan.Add, func(a pool.Addition) bool { return a.Type == o.Name && a.Reason == shownReason(order.reason) })
			if i < 0 {
				i, plan.Add = len(plan.Add), append(plan.Add, pool.Addition{Type: o.Name, Reason: shownReason(order.reason)})
			}
			plan.Add[i].Count++
		}
	}
	for _, m := range append(c.due(&p), s.budgets[len(s.budgets)-1].yielding...) {
		if slices.Contains(plan.Remove, m.key) {
			continue
		}
		plan.Remove, plan.CostPerHour = append(plan.Remove, m.key), max(0, plan.CostPerHour-m.Price)
	}
	surplus := p.surplus()
	for _, m := range p.machines {
		if surplus[m] && !slices.Contains(plan.Remove, m.key) {
			plan.Surplus = append(plan.Surplus, m.key)
			plan.CostPerHour = max(0, plan.CostPerHour-m.Price)
		}
	}
	const most = 100
	for d, w := range s.demands {
		if n := s.trial.Waiting(d); n > 0 && p.serves(w.Role) && len(plan.Unserved) < most {
			why := cmp.Or(s.limits[d], "no pool can place it")
			if s.trial.OverQuota(d) {
				why = "the quota limit of its role leaves no room"
			}
			plan.Unserved = append(plan.Unserved, fmt.Sprintf("%s of %.64q of %.64q: %s", describe.Count(n, "task"), demandName(w.ID), w.Framework, why))
		}
	}
	return plan, nil
}
