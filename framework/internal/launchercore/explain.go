package launchercore

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/fielderr"
	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A blocker is the reason why a class found no slot.
type blocker uint8

const (
	noOffers     blocker = iota
	tooLarge             // no offer has enough of one resource
	notAtOnce            // no offer has enough of all resources together
	noExactMatch         // no offer has exactly what is asked for
	constrained          // the constraints exclude what is large enough
	unableSlaves         // the slaves that are large enough cannot run it
)

// A diagnosis records why a class found no slot the last time it was tried.
type diagnosis struct {
	blocker blocker
	want    vector
	dim     int
	had     int64 // the most of dimension dim that any offer had
	slave   offer.SlaveID
	asked   resource.Resources
	of      []string // the roles whose reservations it accepts
	fits    int      // offers that were large enough
	rule    core.Constraint
	reject  int // offers that rule excluded
	value   value
	missing offer.Abilities
}

// recordBlocker records a failure to place the class that is evident without a search.
func (k *class) recordBlocker(c *Core, f *roleIndex, why blocker) {
	k.failedRun, k.failedVersion = c.run.id, k.set.version
	most := f.all.most()
	n := diagnosis{blocker: why, want: k.vector}
	for d := range dims {
		if most[d] < k.vector[d] {
			n.dim, n.had, n.slave = d, max(most[d], 0), f.all.largest(d).slave
			break
		}
	}
	k.diagnosis = n
	c.recordUnusable(k, f)
}

// recordFailedSearch records why a search found no slot.
func (k *class) recordFailedSearch(x *searcher) {
	k.failedRun, k.failedVersion = x.c.run.id, k.set.version
	n := diagnosis{blocker: notAtOnce, want: k.vector, asked: k.want, of: k.accepted, fits: x.looked}
	worst := 0
	for i := range k.rules {
		if x.rejected[i] > x.rejected[worst] {
			worst = i
		}
	}
	switch {
	case x.looked == 0:
	case x.unable == x.looked:
		n.blocker = unableSlaves
		n.missing = x.missing
	case x.unfit > 0 && (len(k.rules) == 0 || x.unfit >= x.rejected[worst]):
		n.blocker = noExactMatch
	case len(k.rules) > 0 && x.rejected[worst] > 0:
		n.blocker, n.rule, n.reject = constrained, k.rules[worst].Constraint, x.rejected[worst]
		if s := x.example[worst]; s != nil {
			n.slave, n.value = s.slave, k.fields[worst].of[s.pos]
		}
	}
	k.diagnosis = n
	x.c.recordUnusable(k, x.f)
}

func formatAmount(d int, n int64) string {
	if d == dimPorts {
		return strconv.FormatInt(n, 10)
	}
	return resource.Scalar(n).String()
}

// formatNeed returns an amount with its resource, such as "1 cpu".
func formatNeed(d int, n int64) string {
	amount, name := formatAmount(d, n), dimNames[d]
	if amount == "1" {
		name = strings.TrimSuffix(name, "s")
	}
	return amount + " " + name
}

func (v *vector) text() string {
	var parts []string
	for d, n := range v {
		if n > 0 {
			parts = append(parts, formatNeed(d, n))
		}
	}
	return strings.Join(parts, ", ")
}

// text returns the diagnosis as a sentence without its subject.
func (n *diagnosis) text() string {
	switch n.blocker {
	case noOffers:
		return "waits for resources"
	case tooLarge:
		return fmt.Sprintf("needs %s; the most available on one slave was %s (%s)",
			formatNeed(n.dim, n.want[n.dim]), formatAmount(n.dim, n.had), n.slave)
	case noExactMatch:
		of := ""
		if len(n.of) > 0 {
			of = " of role " + clip(strings.Join(n.of, " or "))
		}
		return fmt.Sprintf("needs %s%s; no slave had exactly that available", clip(n.asked.String()), of)
	case unableSlaves:
		return fmt.Sprintf("needs %v; no such slave had enough available", n.missing)
	case constrained:
		field, builtIn := strings.CutPrefix(clip(n.rule.Field), "@")
		had := "has no attribute " + field
		if n.value.known {
			had = "has " + field + " " + fielderr.Quote(n.value.text)
		} else if builtIn {
			had = "has no " + field
		}
		excluded := fmt.Sprintf("%d of the %d slaves", n.reject, n.fits)
		if n.fits == 1 {
			excluded = "the only slave"
		}
		return fmt.Sprintf("needs %s; the constraint %s excludes %s with that much available (%s %s)",
			n.want.text(), clip(n.rule.String()), excluded, n.slave, had)
	}
	return fmt.Sprintf("needs %s; no slave had all of that available at once", n.want.text())
}

func clip(s string) string {
	if len(s) > 80 {
		return s[:80] + "..."
	}
	return s
}

// describeStatus says how an attempt has ended.
func describeStatus(st *offer.Status) string {
	s := st.State.String()
	if st.Exit != nil {
		s += ", " + st.Exit.String()
	} else if st.Reason != offer.ReasonNone {
		s += ", " + st.Reason.String()
	}
	return s
}

// Waiting returns the first limit of the tasks that wait, the most urgent first, followed by those
// that back off.
func (c *Core) Waiting(limit int) []core.Waiting {
	var out []core.Waiting
	add := func(u *unit) bool {
		for _, m := range u.members {
			if len(out) >= limit {
				return false
			}
			out = append(out, c.waitingOf(m))
		}
		return true
	}
	c.queue.Scan(func(t queueEntry) bool { return add(t.unit) })
	c.timers.Scan(func(a unitTimer) bool { return a.unit.phase != backingOff || add(a.unit) })
	return out
}

// Explain says of one task whether it waits, and why.
func (c *Core) Explain(task offer.TaskID) (w core.Waiting, waits bool) {
	m := c.tasks[task]
	if m == nil || m.unit.phase == placed {
		return core.Waiting{}, false
	}
	return c.waitingOf(m), true
}

func (c *Core) waitingOf(m *member) core.Waiting {
	u := m.unit
	w := core.Waiting{Task: m.task.Task.ID, Priority: u.priority, Since: u.since}
	if u.group {
		w.Group = u.id
	}
	switch {
	case u.parked && u.until.IsZero():
		w.Why = "is held back by its queue"
	case u.phase == backingOff:
		w.Until = u.until
		w.Why = fmt.Sprintf("backs off until %s, because %s", u.until.UTC().Format("15:04:05.000"), u.backoffReason)
	case !c.subscribed:
		w.Why = "waits for a master: its framework is not connected"
	case c.hold.unit == u:
		w.Why = fmt.Sprintf("%s; resources are set aside for it until %s", u.waitReason, c.hold.until.UTC().Format("15:04:05.000"))
	case u.waitReason != "":
		w.Why = u.waitReason
	default:
		w.Why = m.class.diagnosis.text()
		if m.class.diagnosis.blocker == noOffers {
			w.Why = fmt.Sprintf("waits for resources in role %s", u.role)
		}
	}
	if d := u.demand; d != nil && d.status != nil && c.subscribed {
		w.Demand = d.statusOf(u)
		// What single offers lacked only obscures a resource that no slave has, or a limit that cut them down.
		saysAll := w.Demand.Reason == offer.ReasonResourcesUnknown || w.Demand.Reason == offer.ReasonInsufficient
		saysAll = saysAll || phrase.UnknownResource.In(w.Demand.Message) || phrase.OverQuotaLimit.In(w.Demand.Message)
		compared := u.waitReason != "" || m.class.diagnosis.blocker != noOffers
		sawOffers := d.plain || d.is(offer.DemandInfeasible)
		switch {
		case u.waitReason == "" && m.class.diagnosis.blocker == unableSlaves && w.Demand.State == offer.DemandInfeasible:
			w.Why = w.Demand.Message // it names the abilities too
		case sawOffers && compared && !saysAll:
			w.Why += d.asOf(c.now) + "; " + w.Demand.Message
		default:
			w.Why = w.Demand.Message
		}
	}
	w.Why += u.whyFirm()
	if c.subscribed && m.lacksCPUs(w.Demand) && isUnsharedWarmCall(&m.task.Task) {
		w.Why += "; task.Options.Concurrency lets warm calls share cpus"
	}
	if own := u.excludedSlaves(); len(own) > 0 && u.phase == waiting {
		w.Why += fmt.Sprintf("; it has failed on %s, and waits for another slave until %s", own[0], u.history.preferUntil.UTC().Format("15:04:05.000"))
	}
	return w
}

// asOf dates what plain offers have shown an infeasible demand, once that may be out of date.
func (d *demand) asOf(now time.Time) string {
	if d.plain || d.glanced.IsZero() || now.Sub(d.glanced) < glanceEvery {
		return ""
	}
	return " (as of " + d.glanced.UTC().Format(time.RFC3339) + ")"
}

// lacksCPUs reports whether a task queues for cpus, according to the master or else to the offers.
func (m *member) lacksCPUs(st *offer.DemandStatus) bool {
	if m.unit.phase != waiting || m.unit.parked {
		return false
	}
	if st != nil {
		return st.Lacks.Get(resource.CPUs) > 0
	}
	d := &m.class.diagnosis
	return d.blocker == tooLarge && dimNames[d.dim] == resource.CPUs
}

// isUnsharedWarmCall reports whether a task is a warm call that could have a concurrency, and has none.
func isUnsharedWarmCall(t *offer.Task) bool {
	isConcurrency := func(l resource.Label) bool { return l.Key == message.ConcurrencyLabel }
	isIndivisible := func(r resource.Resource) bool { return r.Name != resource.CPUs && r.Name != resource.Mem }
	return warmcall.Is(t) && !slices.ContainsFunc(t.Executor.Labels, isConcurrency) && !slices.ContainsFunc(t.Resources, isIndivisible)
}

// statusOf returns the master's explanation as it applies to one of the demand's tasks. The master
// speaks of the next one, and gives the place of the last.
func (d *demand) statusOf(u *unit) *offer.DemandStatus {
	st := *d.status
	if u == d.head || st.LastPosition <= st.Position || st.State != offer.DemandWaiting && st.State != offer.DemandPlanned {
		return d.status
	}
	part := 1.0
	if d.head.seq < u.seq && u.seq < d.tail.seq {
		part = float64(u.seq-d.head.seq) / float64(d.tail.seq-d.head.seq)
	}
	_, why := phrase.CutPlace(st.Message)
	if st.State == offer.DemandPlanned {
		st.State, st.Start, st.Slaves, st.Victims, why = offer.DemandWaiting, time.Time{}, nil, nil, "waits behind equal tasks"
	}
	st.Position += max(1, int(float64(part*float64(st.LastPosition-st.Position))+0.5))
	st.Message = phrase.WithPlace(st.Position, why)
	return &st
}
