package controllercore

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/internal/fair"
	"github.com/meros-project/meros/framework/internal/recovery"
	"github.com/meros-project/meros/internal/base/describe"
	"github.com/meros-project/meros/internal/base/ordered"
	"github.com/meros-project/meros/offer"
)

const (
	reviewEvery = 2 * time.Second
	// A task is in a crash loop after crashLoop failures, each within crashWindow of the last, until it
	// has gone without one for that long, or has been ready for stableAfter.
	crashLoop   = 3
	crashWindow = 10 * time.Minute
	stableAfter = time.Minute
	stuckAfter  = 5 * time.Minute
)

// problemList looks only at objects that have changed or have a problem, so an idle core sets no timer.
type problemList struct {
	suspects ordered.Map[string, *object]
	timer    *timer
	reported []offer.Problem
}

func (c *Core) countCrash(t *task) {
	if c.now.Sub(t.Crashed) > crashWindow {
		t.Crashes = 0
	}
	t.Crashes++
	t.Crashed = c.now
}

func (c *Core) crashLooping(t *task) bool {
	return t.Crashes >= crashLoop && !t.Ended && !t.Stopping && c.now.Sub(t.Crashed) <= crashWindow &&
		!(t.ready() && c.now.Sub(t.Members[0].At.Launched) > stableAfter)
}

func (c *Core) reviewLater(o *object) {
	c.problems.suspects.Set(o.name, o)
	c.scheduleReview()
}

func (c *Core) scheduleReview() {
	if c.problems.timer == nil {
		c.setTimer(&c.problems.timer, reviewEvery, c.reviewProblems)
	}
}

func (c *Core) reviewProblems() {
	byOwner := ordered.NewMap[string, []offer.Problem]()
	suspects := c.problems.suspects.Values()
	c.problems.suspects.Clear()
	for _, o := range suspects {
		c.updateAvailability(o)
		found := c.problemsOf(o)
		mayGetOne := o.Deleting || len(o.inbox.Pending) > 0 || o.availability.short() // without any change
		if len(found) > 0 || mayGetOne {
			others, _ := byOwner.Get(o.Owner.Name)
			byOwner.Set(o.Owner.Name, append(others, found...))
			c.reviewLater(o)
		}
	}
	for _, list := range byOwner.Values() {
		slices.SortStableFunc(list, mostSevereFirst) // the end of a long list is cut off
	}
	groups := append(byOwner.Values(), c.ownerlessProblems(), c.holdProblems())
	if list := fair.Pick(groups, offer.MaxProblems); !slices.Equal(list, c.problems.reported) {
		c.problems.reported = list
		c.effect(SetProblems(list))
	}
}

func mostSevereFirst(a, b offer.Problem) int {
	rising := []offer.Severity{offer.SeverityInfo, offer.SeverityWarning, offer.SeverityCritical}
	return slices.Index(rising, b.Severity) - slices.Index(rising, a.Severity)
}

func (c *Core) holdProblems() []offer.Problem {
	if !c.onHold || c.objects.Len() == 0 {
		return nil
	}
	text := fmt.Sprintf("has %s whose tasks may start or stop", describe.Count(c.objects.Len(), "object"))
	return []offer.Problem{recovery.StartsOnResume("kind", c.cfg.Kind, text)}
}

func (c *Core) problemsOf(o *object) (list []offer.Problem) {
	add := func(p offer.Problem) {
		p.Severity, p.Kind, p.Subject = cmp.Or(p.Severity, offer.SeverityWarning), "object", c.cfg.Kind+"/"+o.name
		list = append(list, p)
	}
	get := "`meros get " + c.cfg.Kind + " " + o.name + "`"
	correction := ""
	if c.finalizeFails(o) {
		correction = " " + c.correctionAdvice(o)
	}
	if o.frozen != "" || o.err != "" {
		line, _, _ := strings.Cut(o.err, "\n")
		add(offer.Problem{Code: "object-failing", Since: o.failingSince, Message: cmp.Or(o.frozen, "is not reconciled: "+line),
			Advice: "Its tasks go on as they are. " + get + " shows the whole error." + correction})
	}
	if c.marked(o) {
		add(offer.Problem{Code: "object-blocked", Since: o.meta.Blocked.Since,
			Message: "is skipped, because its pass has blocked in " + strings.ReplaceAll(o.meta.Blocked.Stack, "\n", ", "),
			Advice:  "Change its spec or the program. " + get + " shows the whole stack." + correction})
	}
	if events := o.inbox.Pending; len(events) > 0 && c.now.Sub(events[0].Time) > stuckAfter {
		add(offer.Problem{Code: "object-event-waiting", Since: events[0].Time,
			Message: fmt.Sprintf("has an event, %s, that no pass has taken", events[0].Name),
			Advice:  "A pass should also take the events that it ignores. " + get + " lists them."})
	}
	if p, is := o.availability.problem(c.now, get); is {
		add(p)
	}
	for _, p := range c.volumeProblems(o) {
		add(p)
	}
	tasks := o.tasks.Values()
	if i := slices.IndexFunc(tasks, c.crashLooping); i >= 0 {
		t := tasks[i]
		add(offer.Problem{Code: "object-crash-loop", // the master dates it from the first report
			Message: fmt.Sprintf("has a task, %s, that has failed %d times in a row: %s", t.key, t.Crashes, t.Why),
			Advice:  "Read the task's logs. " + get + " shows its ID."})
	}
	if o.Deleting && c.now.Sub(o.Updated) > stuckAfter {
		why := "its Finalize function is not done"
		if o.Finalized {
			why = fmt.Sprintf("the end of %d of its tasks is not confirmed", len(tasks))
		}
		add(offer.Problem{Code: "object-deletion-stuck", Since: o.Updated, Message: "is not deleted yet, because " + why,
			Advice: get + " shows its tasks." + correction + " Delete it with --force to stop waiting."})
	}
	for _, p := range o.problems {
		add(p)
	}
	return list
}

// keepProblems lists the problems of a successful pass, in place of the last one's.
func (c *Core) keepProblems(o *object, r *Result) {
	if !r.Partial && !slices.Equal(o.problems, r.Problems) {
		o.problems = r.Problems
		c.reviewLater(o)
	}
}

// Counters rise while an instance leads.
type Counters struct{ Passes, FailedPasses, Commits int64 }

// Stats are the metrics of a kind.
type Stats struct {
	Counters
	Objects, Failing, Deleting, Tasks, Ready, Queued int64
}

// Stats visits every task.
func (c *Core) Stats() Stats {
	s := Stats{Counters: c.counters, Queued: int64(len(c.queue))}
	for _, o := range c.objects.Values() {
		if o.Generation == 0 {
			continue
		}
		d := c.describe(o, &o.Record)
		s.Objects++
		s.Tasks += int64(d.TaskCount)
		s.Ready += int64(d.ReadyCount)
		if d.Error != "" {
			s.Failing++
		}
		if d.Deleting {
			s.Deleting++
		}
	}
	return s
}
