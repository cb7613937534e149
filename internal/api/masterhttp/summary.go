package masterhttp

import (
	"context"
	"iter"
	"net/http"

	"github.com/meros-project/meros/internal/auth/visibility"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

// A tally says of a slave or a framework how many of its tasks are in each state, and of which frameworks or on which slaves they are.
type tally struct {
	states [offer.Unknown + 1]int
	with   []string
}

func tallies(v *mastercore.View) (slaves map[offer.SlaveID]*tally, frameworks map[offer.FrameworkID]*tally) {
	slaves, frameworks = map[offer.SlaveID]*tally{}, map[offer.FrameworkID]*tally{}
	last := map[offer.SlaveID]offer.FrameworkID{} // they come one after the other
	v.States(func(f offer.FrameworkID, s offer.SlaveID, state offer.State) {
		if slaves[s] == nil {
			slaves[s] = &tally{}
		}
		if frameworks[f] == nil {
			frameworks[f] = &tally{}
		}
		slaves[s].states[state]++
		frameworks[f].states[state]++
		if last[s] != f {
			last[s] = f
			slaves[s].with = append(slaves[s].with, string(f))
			frameworks[f].with = append(frameworks[f].with, string(s))
		}
	})
	return slaves, frameworks
}

func frameworkTotals(v *mastercore.View) (used, offered map[offer.FrameworkID]totals) {
	used, offered = map[offer.FrameworkID]totals{}, map[offer.FrameworkID]totals{}
	add := func(to map[offer.FrameworkID]totals, id offer.FrameworkID, rs resource.Resources) {
		t := to[id]
		t.add(rs)
		to[id] = t
	}
	v.Uses(func(id offer.FrameworkID, rs resource.Resources) { add(used, id, rs) })
	for o := range v.Offers() {
		add(offered, o.FrameworkID, o.Resources)
	}
	return used, offered
}

// counted adds an object with the fields of v and those of t, which may be nil.
func (d *document) counted(v any, t *tally, with string) {
	if t == nil {
		t = &tally{}
	}
	d.open('{')
	d.fields(v)
	for state, n := range t.states {
		d.field(offer.State(state).String(), n)
	}
	d.field(with, append([]string{}, t.with...))
	d.shut('}')
}

// definitions is the caller's part of a Marathon and a Chronos that it does not see as a whole.
type definitions struct {
	Tasks    map[offer.State]int `json:"tasks,omitempty"`
	Problems []offer.Problem     `json:"problems,omitempty"`
}

func definitionsOf(ctx context.Context, v *mastercore.View) definitions {
	own := definitions{Tasks: map[offer.State]int{}}
	for t := range sharedTasks(ctx, v, true) {
		own.Tasks[t.Latest]++
	}
	for f := range v.HiddenFrameworks() {
		if !visibility.RunsForOthers(&f.Framework) || f.Completed {
			continue
		}
		if !f.Connected && access.Can(ctx, access.UseService, visibility.OfFramework(f.Framework)) {
			own.Problems = append(own.Problems, offer.Problem{Kind: "framework", Subject: f.Name, Message: "is disconnected"})
		}
		for _, p := range f.Problems {
			if visibility.Problem(ctx, &f.Framework, p) {
				own.Problems = append(own.Problems, p)
			}
		}
	}
	return own
}

// sharedTasks returns the tasks of a tenant's apps and jobs. It sees them although it does not see
// Marathon or Chronos.
func sharedTasks(ctx context.Context, v *mastercore.View, ended bool) iter.Seq[mastercore.Task] {
	return v.HiddenTasks(ended, func(f *offer.Framework) bool { return visibility.RunsForOthers(f) },
		func(f *offer.Framework, id offer.TaskID) bool {
			return access.Can(ctx, access.ViewFramework, visibility.OfTask(*f, id))
		})
}

// summary answers with slaves and frameworks, and how many tasks they have.
func (h *handler) summary(w http.ResponseWriter, r *http.Request, v *mastercore.View) {
	sum, active := v.Summary(), 0
	slaves, frameworks := tallies(v)
	used, offered := frameworkTotals(v)
	d := newDocument(w)
	d.name("slaves")
	d.open('[')
	for s := range v.Slaves() {
		if s.State == mastercore.SlaveConnected {
			active++
		}
		d.counted(slaveOf(s), slaves[s.ID], "framework_ids")
	}
	d.shut(']')
	d.name("frameworks")
	d.open('[')
	for f := range v.Frameworks() {
		if f.Completed {
			continue
		}
		row := struct {
			frameworkJSON
			Used    map[string]any `json:"used_resources"`
			Offered map[string]any `json:"offered_resources"`
		}{frameworkOf(f), amounts(used[f.ID]), amounts(offered[f.ID])}
		d.counted(row, frameworks[f.ID], "slave_ids")
	}
	d.shut(']')
	if own := definitionsOf(r.Context(), v); len(own.Tasks)+len(own.Problems) > 0 {
		d.field("apps_and_jobs", own)
	}
	d.fields(map[string]any{
		"cluster": sum.Cluster, "hostname": sum.Master, "reign": sum.Reign, "time": sum.At.UTC(),
		"activated_slaves": active, "admitted_slaves": sum.Admitted, "recovering_slaves": sum.Recovering, "silent_slaves": sum.Silent,
		"offers": sum.Offers, "quota_held": sum.QuotaHeld, "brake": sum.Brake,
	})
	d.close()
}
