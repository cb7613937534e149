package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/core/demandid"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/planner"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// maxVictims is how many of the tasks that stand in a demand's way are named.
const maxVictims = 3

type queuePage struct {
	Search, State string
	Demands       []demandRow
	Jobs          []foundJobs
	CatchingUp    bool
	Pager         pager
	Timeline      *timeline
}

type demandRow struct {
	*mastercore.QueuedDemand
	Name             string
	JobName, JobLink string // see waitingJobs.first
	Badge            badge
	Reason           string
	Advice, Command  string
	Blockers         []offer.Victim
	MoreBlockers     int
}

// Ahead is the number of tasks in the whole cluster that come before the demand's next one.
func (r demandRow) Ahead() int { return r.Position - 1 }

// demands returns the queue as far as the reader may see it.
func (q *request) demands() []*mastercore.QueuedDemand {
	var list []*mastercore.QueuedDemand
	visible := map[offer.FrameworkID]bool{}
	for i := range q.snap.queue {
		d := &q.snap.queue[i]
		if _, asked := visible[d.Framework]; !asked {
			visible[d.Framework] = q.sees(d.Framework)
		}
		if visible[d.Framework] || q.seesTask(d.Framework, demandid.Task(d.ID)) {
			list = append(list, d)
		}
	}
	return list
}

func buildQueue(q *request) (any, error) {
	state, err := q.choice("state", "waiting", "planned", "preempting", "granted", "infeasible")
	if err != nil {
		return nil, err
	}
	p, words, all := &queuePage{Search: q.param("q"), State: state}, q.search(), q.demands()
	p.Timeline = q.timeline(all)
	jobs := q.waitingJobs(all)
	p.Jobs, p.CatchingUp = jobs.find(q), q.snap.catchingUp
	all = slices.DeleteFunc(all, func(d *mastercore.QueuedDemand) bool {
		name, _ := jobs.first(d)
		return state != "" && d.State.String() != state || !words.matches(string(d.ID), d.FrameworkName, d.Role, name)
	})
	if all, p.Pager, err = paged(q, all); err != nil {
		return nil, err
	}
	for _, d := range all {
		row := q.demandRow(d)
		row.JobName, row.JobLink = jobs.first(d)
		p.Demands = append(p.Demands, row)
	}
	return p, nil
}

// demandName leaves out the suffix with which a launcher tells its demands apart.
func demandName(id offer.DemandID) string {
	return cmp.Or(string(demandid.Task(id)), string(id))
}

func (q *request) demandRow(d *mastercore.QueuedDemand) demandRow {
	tones := map[offer.DemandState]string{offer.DemandWaiting: warn, offer.DemandGranted: good, offer.DemandInfeasible: bad}
	row := demandRow{QueuedDemand: d, Name: demandName(d.ID), Badge: badge{cmp.Or(tones[d.State], busy), capital(d.State.String())}}
	// The rank and the planned start are shown beside the sentence, and amounts get their units.
	why := strings.Replace(d.Explain(amounts), "("+d.TooLarge.String()+")", "("+amounts(d.TooLarge)+")", 1)
	row.Reason = sentence("it " + why)
	for _, v := range d.Victims {
		if len(row.Blockers) < maxVictims && q.seesTask(v.Framework, v.Task) {
			row.Blockers = append(row.Blockers, v)
		}
	}
	row.MoreBlockers = len(d.Victims) - len(row.Blockers)
	row.Advice, row.Command = q.advise(d)
	return row
}

// advise returns the smallest change that removes a demand's present obstacle, and the command for it
// if there is one. The master names only the first obstacle.
func (q *request) advise(d *mastercore.QueuedDemand) (advice, command string) {
	lacks := amounts(d.Lacks)
	switch d.Obstacle() {
	case planner.ObstacleLimit:
		return q.adviseLimit(d)
	case planner.ObstacleSize:
		if d.Constraints != "" {
			return "Relax its constraints (" + d.Constraints + "), or add slaves on which it can meet them.", ""
		}
		return "Add slaves that suit it and have room for " + amounts(d.TooLarge) + ", or ask for less.", ""
	case planner.ObstacleGuarantees:
		return "Lower the unused guarantees of other roles by " + lacks + ", or add that much.", ""
	case planner.ObstaclePaused:
		return "Its framework must accept or decline the offers that it gets.", ""
	case planner.ObstacleRecovery:
		return "Bring the missing slaves back, or mark them gone.", ""
	}
	switch {
	case d.State == offer.DemandPlanned && len(d.Victims) > 0:
		return "End " + plural(len(d.Victims), "task") + " on its reserved slaves.", ""
	case d.State == offer.DemandPreempting || d.State == offer.DemandGranted:
		return "", ""
	case len(d.Lacks) > 0 && d.Gang:
		return "Free or add " + lacks + ".", ""
	case len(d.Lacks) > 0:
		return "Free " + lacks + " more on the emptiest slave, or add a slave.", ""
	case d.Obstacle() == planner.ObstacleBooked:
		return "Enough is free in total. Relax its constraints, split it into smaller tasks, or raise its priority.", ""
	}
	return "", ""
}

// adviseLimit finds the nearest role, from the demand's own upwards, whose limit is in the way.
func (q *request) adviseLimit(d *mastercore.QueuedDemand) (advice, command string) {
	var chain []*registry.RoleRecord
	for r := range q.snap.view.Roles() {
		if len(r.Limit) > 0 && (r.Role == d.Role || resource.IsDescendant(d.Role, r.Role)) {
			chain = append(chain, r)
		}
	}
	for _, r := range slices.Backward(chain) {
		var used mastercore.Load
		for role, load := range q.snap.usage.Roles {
			if role == r.Role || resource.IsDescendant(role, r.Role) {
				used.Add(load)
			}
		}
		var more resource.Quantities
		for _, limit := range r.Limit {
			lack := d.TooLarge.Get(limit.Name) - limit.Amount
			if have, counted := amountOf(used, limit.Name); len(d.TooLarge) == 0 && (!counted || have+d.Needs.Get(limit.Name) > limit.Amount) {
				lack = d.Lacks.Get(limit.Name)
			}
			if lack > 0 {
				more = append(more, resource.Quantity{Name: limit.Name, Amount: lack})
			}
		}
		if len(more) > 0 && q.seesCluster() {
			return fmt.Sprintf("Raise the limit of role %s by %s. It may then still wait for free resources, or behind the role's other work.",
					r.Role, amounts(more)),
				"meros quota " + shellQuote(r.Role) + " --limit " + shellQuote(r.Limit.Add(more))
		}
	}
	return "Raise the limit of role " + d.Role + ", or end some of its tasks.", ""
}

// amountOf returns one kind of a load, and false for a kind that loads do not count.
func amountOf(l mastercore.Load, kind string) (resource.Scalar, bool) {
	switch kind {
	case resource.CPUs:
		return l.CPUs, true
	case resource.Mem:
		return l.Mem, true
	case resource.Disk:
		return l.Disk, true
	case resource.GPUs:
		return l.GPUs, true
	}
	return 0, false
}
