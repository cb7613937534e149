package queue

import (
	"errors"
	"fmt"
)

// Check recomputes what the queue counts, and returns the invariants that are broken. It visits every
// job, so it is for tests.
func (q *Queue) Check() error {
	c := &checker{q: q}
	for j := range q.index.all.in(allStates) {
		c.jobs = append(c.jobs, j)
		c.checkJob(j)
	}
	c.checkCounts()
	c.checkKeys()
	c.checkWindows()
	c.checkAccount()
	c.checkStuck()
	c.checkTrees()
	return errors.Join(c.broken...)
}

type checker struct {
	q      *Queue
	jobs   []*record
	broken []error
}

func (c *checker) forbid(broken bool, j *record, what string) {
	if broken {
		c.broken = append(c.broken, fmt.Errorf("job %q (%s) %s", j.id, j.state.public(), what))
	}
}

func (c *checker) compare(what string, counted, found any) {
	if counted != found {
		c.broken = append(c.broken, fmt.Errorf("%s: counted %v, found %v", what, counted, found))
	}
}

func (c *checker) checkJob(j *record) {
	q := c.q
	c.forbid(j.opts().parent != "" && q.jobs.parentOf(j) == nil, j, "has outlived its parent")
	c.forbid(j.heap != nil && j.heap.entries[j.heapPos].Value != j, j, "is not at its place in its heap")
	c.forbid(j.isCold() && (j.placed || j.launched()), j, "is dispatched without its input")
	c.forbid(j.entering && len(q.values.wanted)+len(q.values.inFlight) == 0, j, "waits for a value that nothing fetches")
	if j.settled() {
		c.forbid(j.list == nil && !j.deleting && !q.pinned(j), j, "will never expire")
		return
	}

	idle := j.state == waiting || j.state == scheduled || j.state == backingOff
	linedUp := j.heap != nil || j.wait == waitSlave
	awaitsOperator := j.wait == waitRelease || q.hold.active
	leaving := j.refused || j.ending()
	c.forbid(!leaving && j.wait != noWait && j.state != waits[j.wait].state, j, "has a state that does not go with its wait")
	c.forbid(idle && !linedUp && !awaitsOperator && !leaving, j, "has nothing that will wake it")
	c.forbid(j.wait == waitRound && !linedUp && !leaving, j, "has nothing that will begin its round")
	c.forbid(j.wait == waitSlave && q.index.hasOldSteps(j), j, "would be given the steps of its last round")
	if j.opts().parent == "" && !j.finished() {
		c.compare("bytes of "+j.id, int(j.charged), int(chargeFor(j.id, j.data.len(), j.options))+q.index.familyBytes(j))
	}
}

func (c *checker) checkCounts() {
	q := c.q
	var states [stateCount]int
	var open int
	var hot int64
	refs := map[*template]int{}
	for _, j := range c.jobs {
		states[j.state]++
		refs[j.template]++
		hot += int64(j.weight)
		if !j.settled() {
			open += j.template.size
		}
	}

	c.compare("jobs", len(q.jobs), len(c.jobs))
	c.compare("states", q.index.all.counts, states)
	c.compare("open tasks", q.open, open)
	c.compare("hot bytes", q.values.hot, hot)
	for _, j := range c.jobs {
		c.forbid(j.template != nil && j.template.refs != refs[j.template], j, "has a template with a wrong count of records")
	}
	for _, named := range q.index.names.Values() {
		c.compare("stored bytes of a name", named.bytes, amountsInRoles([]*term{named}, nil).stored)
	}
}

func (c *checker) checkKeys() {
	taken := map[*limitKey][3]int{}
	for _, j := range c.jobs {
		k := c.q.limits.keyOf(j)
		counts := taken[k]
		for i, has := range [...]bool{j.entered, j.slot, j.token} {
			if has {
				counts[i]++
			}
		}
		taken[k] = counts
	}

	for _, j := range c.jobs {
		if k := c.q.limits.keyOf(j); k != nil {
			c.compare("places, slots and tokens of "+k.limit.Key, [...]int{k.places, k.slots, k.tokens}, taken[k])
			c.forbid(k.next() != nil, j, "has a key that holds a job back although it has room")
		}
	}
}

func (c *checker) checkWindows() {
	offered := map[*class]int{}
	var inputs int64
	for _, j := range c.jobs {
		if j.wait == waitSlave {
			offered[j.class()]++
			inputs += int64(j.carried)
		}
	}

	c.compare("inputs in windows", c.q.dispatch.inputs, inputs)
	for _, j := range c.jobs {
		if j.template != nil {
			class := j.class()
			c.compare("jobs in a window", class.offered, offered[class])
			c.forbid(class.ready.len() > 0 && class.offered == 0, j, "has a class that waits for an empty window")
		}
	}
}

func (c *checker) checkAccount() {
	q := c.q
	var found account
	byRole, storedByRole := map[string]int64{}, map[string]int64{}
	expected := map[string]int{}
	firstUsage := map[*template]usage{}
	for _, j := range c.jobs {
		// A success is not counted again when a failed descendant comes or goes.
		u := q.usageOf(j)
		differs := u.isOpen() != j.usage.isOpen() || j.state != succeeded && u != j.usage
		c.forbid(j.settled() && !j.deleting && differs, j, "is counted for the wrong usage")
		if j.usage == uncounted {
			continue
		}

		found[j.usage] += int64(j.footprint)
		t := j.template
		if t != nil && firstUsage[t] == uncounted {
			byRole[j.role()] += int64(t.footprint)
			storedByRole[j.role()] += int64(len(t.text))
		}
		byRole[j.role()] += int64(j.footprint)
		storedByRole[j.role()] += int64(j.stored)
		if j.mayReturnResult() {
			expected[j.role()]++
		}
		if first := firstUsage[t]; t != nil && (first == uncounted || j.usage < first) {
			found[first] -= int64(t.footprint)
			found[j.usage] += int64(t.footprint)
			firstUsage[t] = j.usage
		}
	}
	found[uncounted] = 0
	c.compare("memory", q.ledger.account, found)
	for _, b := range q.ledger.tenants() {
		c.compare("memory of "+b.role, b.account.total(), byRole[b.role])
		c.compare("stored bytes of "+b.role, b.stored.total(), storedByRole[b.role])
		c.compare("expected results of "+b.role, b.expected, expected[b.role])
	}

	var named int64
	for _, t := range q.index.names.Values() {
		named += t.memory
	}
	c.compare("memory of all names", named, found.open())
}

func (c *checker) checkTrees() {
	found := map[*record]int64{}
	for _, j := range c.jobs {
		if top := j.workflow(); top != j && j.usage.isOpen() {
			found[top] += int64(j.footprint)
		}
	}
	for _, j := range c.jobs {
		if c.q.index.childrenOf(j.id) != nil {
			c.compare("memory below "+j.id, c.q.index.treeBytes(j), found[j])
		}
	}
}

func (c *checker) checkStuck() {
	var counted, found int64
	for _, bytes := range c.q.stuck.bytes.Values() {
		counted += bytes
	}
	seen := map[*record]bool{}
	for _, j := range c.jobs {
		if top := j.workflow(); j.stuck && !seen[top] {
			seen[top] = true
			if !c.q.stuck.families[top].ofTenant {
				found += c.q.index.familyFootprint(top)
			}
		}
	}
	c.compare("memory of stuck calls", counted, found)
	c.compare("total memory of stuck calls", c.q.stuck.total, found)
}
