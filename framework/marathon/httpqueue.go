package marathon

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/framework/internal/launcherdriver"
	"github.com/meros-project/meros/framework/marathon/internal/marathoncore"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

// A queued is an item of /v2/queue.
type queued struct {
	App     *spec.App     `json:"app,omitempty"`
	Pod     *spec.Pod     `json:"pod,omitempty"`
	Count   int           `json:"count"`
	Role    string        `json:"role"`
	Since   spec.Time     `json:"since"`
	Delay   delay         `json:"delay"`
	Why     []string      `json:"why"`     // of the first few instances, each reason once
	Demands []demand      `json:"demands"` // of the same instances
	Summary offersSummary `json:"processedOffersSummary"`
	Unused  []unused      `json:"lastUnusedOffers,omitzero"`
}

// A demand is what the master says about instances that wait.
type demand struct {
	ID           offer.DemandID             `json:"id"`
	State        offer.DemandState          `json:"state"`
	Position     int                        `json:"position"` // in the cluster's queue, from 1; 0 if it is not queued
	Waiting      int                        `json:"waiting"`
	Lacks        map[string]resource.Scalar `json:"lacks"`
	PlannedStart spec.Time                  `json:"plannedStart"` // null if it is not known
	Agents       []offer.SlaveID            `json:"agentIds"`
	Victims      []victim                   `json:"victims"`
}

type victim struct {
	Framework offer.FrameworkID `json:"frameworkId"`
	Task      offer.TaskID      `json:"taskId"`
	Agent     offer.SlaveID     `json:"agentId"`
}

func (c *call) showDemand(s *offer.DemandStatus) demand {
	d := demand{ID: s.ID, State: s.State, Position: s.Position, Waiting: s.Waiting, Lacks: map[string]resource.Scalar{}, PlannedStart: marathoncore.TimeOf(s.Start),
		Agents: append([]offer.SlaveID{}, s.Slaves...), Victims: []victim{}}
	for _, q := range s.Lacks {
		d.Lacks[q.Name] = q.Amount
	}
	for _, v := range s.Victims {
		if !c.seesTask(v.Framework, v.Task) {
			v.Framework, v.Task = "", ""
		}
		d.Victims = append(d.Victims, victim{v.Framework, v.Task, v.Slave})
	}
	return d
}

// seesTask reports whether the caller may know of a task, which may be another framework's.
func (c *call) seesTask(framework offer.FrameworkID, task offer.TaskID) bool {
	o := access.Object{Framework: framework}
	if framework == c.l.session.ID() {
		o.FrameworkName, o.Task = "marathon", task // whatever its name, its task IDs are Marathon's
	}
	return access.Can(c.r.Context(), access.ViewFramework, o)
}

type delay struct {
	TimeLeftSeconds int  `json:"timeLeftSeconds"`
	Overdue         bool `json:"overdue"`
}

type offersSummary struct {
	ProcessedOffersCount    int       `json:"processedOffersCount"`
	UnusedOffersCount       int       `json:"unusedOffersCount"`
	LastUnusedOfferAt       spec.Time `json:"lastUnusedOfferAt"`
	LastUsedOfferAt         spec.Time `json:"lastUsedOfferAt"`
	RejectSummaryLastOffers []reject  `json:"rejectSummaryLastOffers"`
	RejectSummaryAttempt    []reject  `json:"rejectSummaryLaunchAttempt"`
}

// summary is what the launcher knows of the offers.
func summary(k *launchercore.Considered) offersSummary {
	s := offersSummary{}
	s.ProcessedOffersCount, s.UnusedOffersCount = k.Offers, k.Unused
	s.LastUnusedOfferAt, s.LastUsedOfferAt = marathoncore.TimeOf(k.LastUnused), marathoncore.TimeOf(k.LastUsed)
	rejects := func(list []launchercore.Rejected) []reject {
		out := []reject{} // an app that rests has none
		for _, r := range list {
			out = append(out, reject{r.Reason.String(), r.Declined, r.Offers})
		}
		return out
	}
	s.RejectSummaryLastOffers, s.RejectSummaryAttempt = rejects(k.Last), rejects(k.Since)
	return s
}

type reject struct {
	Reason    string `json:"reason"`
	Declined  int    `json:"declined"`
	Processed int    `json:"processed"`
}

// queue serves /v2/queue: what waits, and why.
func (c *call) queue(path string) *spec.Error {
	if id, is := strings.CutSuffix(path, "/delay"); is {
		if err := c.method(http.MethodDelete); err != nil {
			return err
		}
		id, err := c.id(id)
		if err != nil {
			return err
		}
		if _, err := c.do(Request{Do: Forgive, ID: id}); err != nil {
			return err
		}
		c.w.WriteHeader(http.StatusNoContent)
		return nil
	}
	if path != "" {
		return notFound(c.r.URL.Path)
	}
	if err := c.method(http.MethodGet); err != nil {
		return err
	}
	var all []marathoncore.Queued
	c.view(func(k *marathoncore.Core) { all = k.Queue() })
	examples := slices.Contains(c.r.URL.Query()["embed"], "lastUnusedOffers")
	items, id := []queued{}, c.r.URL.Query().Get("id")
	for _, q := range all {
		if !like(q.App.ID, id) || !c.sees(q.App.ID) {
			continue
		}
		item := queued{App: q.App, Count: q.Count, Role: q.App.Role, Since: q.Since, Why: []string{}, Demands: []demand{},
			Delay: delay{int((q.Delay + time.Second - 1) / time.Second), q.Delay == 0}}
		considered := launcherdriver.Of(c.l.launcher).Considered(q.Set)
		if item.Summary = summary(&considered); examples {
			item.Unused = showUnused(considered.Examples)
		}
		item.Role = cmp.Or(item.Role, "*")
		if q.App.Pod != nil {
			item.App, item.Pod = nil, q.App.Pod
		}
		if q.Why != "" {
			item.Why = append(item.Why, q.Why)
		}
		if q.Delay > 0 {
			item.Why = append(item.Why, fmt.Sprintf("backs off for %v after failures", q.Delay.Round(time.Millisecond)))
		}
		for _, id := range q.Tasks {
			w, waits := c.l.launcher.Explain(id)
			if waits && !slices.Contains(item.Why, w.Why) {
				item.Why = append(item.Why, w.Why)
			}
			if w.Demand != nil && !slices.ContainsFunc(item.Demands, func(d demand) bool { return d.ID == w.Demand.ID }) {
				item.Demands = append(item.Demands, c.showDemand(w.Demand))
			}
		}
		items = append(items, item)
	}
	c.reply(200, map[string]any{"queue": items})
	return nil
}

// An unused is an offer that an item had no use for.
type unused struct {
	Offer struct {
		ID         offer.OfferID `json:"id"`
		AgentID    offer.SlaveID `json:"agentId"`
		Hostname   string        `json:"hostname"`
		Resources  []value       `json:"resources"`
		Attributes []value       `json:"attributes"`
	} `json:"offer"`
	Timestamp spec.Time `json:"timestamp"`
	Reason    []string  `json:"reason"`
}

// A value is a resource or an attribute: Text, Scalar, Ranges or Set is set.
type value struct {
	Name   string           `json:"name"`
	Text   string           `json:"text,omitempty"`
	Scalar *resource.Scalar `json:"scalar,omitempty"`
	Ranges []span           `json:"ranges,omitempty"`
	Set    []string         `json:"set,omitempty"`
	Role   string           `json:"role,omitempty"`
}

type span struct {
	Begin uint64 `json:"begin"`
	End   uint64 `json:"end"`
}

func spans(ranges resource.Ranges) (out []span) {
	for _, r := range ranges {
		out = append(out, span(r))
	}
	return out
}

func showUnused(examples []launchercore.Unused) []unused {
	out := []unused{}
	for i := range examples {
		e := &examples[i]
		u := unused{Timestamp: marathoncore.TimeOf(e.At), Reason: []string{e.Why.String()}}
		o := &u.Offer
		o.ID, o.AgentID, o.Hostname, o.Resources, o.Attributes = e.Offer, e.Slave, e.Hostname, []value{}, []value{}
		for _, r := range e.Resources {
			v := value{Name: r.Name, Ranges: spans(r.Ranges), Set: r.Set, Role: r.Role()}
			if r.Type == resource.ScalarType {
				v.Scalar = &r.Scalar
			}
			o.Resources = append(o.Resources, v)
		}
		for _, a := range e.Attributes {
			o.Attributes = append(o.Attributes, value{Name: a.Name, Text: a.Text, Scalar: a.Scalar, Ranges: spans(a.Ranges)})
		}
		out = append(out, u)
	}
	return out
}
