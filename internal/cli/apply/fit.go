package apply

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"strings"

	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A Fit estimates whether the instances of a definition would find room.
type Fit struct {
	Instances int    `json:"instances"`
	Room      int    `json:"room"` // for how many of them
	Text      string `json:"text"`
}

var sizeNames = [...]string{"cpus", "mem", "disk", "gpus"}

// A size has the amounts of sizeNames.
type size [len(sizeNames)]float64

func (s *size) add(o size, times float64) {
	for i := range s {
		s[i] += o[i] * times
	}
}

// holds returns how many times, up to most, o fits into s.
func (s size) holds(o size, most int) int {
	n := float64(most)
	for i := range s {
		if o[i] > 0 {
			n = min(n, math.Floor(s[i]/o[i]+1e-6))
		}
	}
	return int(max(n, 0))
}

func (s size) String() string {
	var parts []string
	for i, amount := range s {
		if amount > 0 {
			parts = append(parts, fmt.Sprintf("%s:%.10g", sizeNames[i], amount))
		}
	}
	return strings.Join(parts, ";")
}

func sizeOfAmounts(a client.Amounts) (s size) {
	for i, name := range sizeNames {
		s[i] = a.Scalar(name)
	}
	return s
}

// sizeOf returns what one instance of a definition needs, and the number of instances.
func sizeOf(kind string, def json.RawMessage) (s size, instances int) {
	if kind == kindJob && !isNull(def) {
		var fields client.Amounts
		_ = json.Unmarshal(def, &fields) // Chronos wrote it
		return sizeOfAmounts(fields), 1
	}
	parts, instances := partsOf(kind, def)
	for _, p := range parts {
		for i, name := range sizeNames {
			s[i] += p.Resources().Scalar(name).Float()
		}
	}
	return s, instances
}

// partsOf returns an app, or the containers of a pod, and the number of instances.
func partsOf(kind string, def json.RawMessage) (parts []*spec.App, instances int) {
	var app *spec.App
	switch {
	case isNull(def) || kind == kindJob:
	case kind == kindPod:
		app, _ = spec.LoadPod(def)
	default:
		app, _ = spec.LoadApp("", def)
	}
	switch {
	case app == nil:
		return nil, 0
	case app.Pod != nil:
		return app.Pod.Parts(), app.Instances
	}
	return []*spec.App{app}, app.Instances
}

// A portNeed is the host ports of one instance.
type portNeed struct {
	fixed resource.Ranges
	any   int
}

func portsOf(kind string, def json.RawMessage) (need portNeed) {
	parts, _ := partsOf(kind, def)
	for _, p := range parts {
		fixed := p.Resources().Ports()
		need.fixed = need.fixed.Add(fixed)
		need.any += max(len(p.Served())-int(fixed.Count()), 0)
	}
	return need
}

// A room is the capacity of one slave that takes tasks.
type room struct {
	id          offer.SlaveID
	total, free size
	ports       resource.Ranges // all that it offers, used or not
	support     offer.Support
}

// EstimateFit places all changes, in order, on what is free once their old instances are gone.
func (a *Applier) EstimateFit(ctx context.Context, master *client.Client) error {
	slaves, err := master.Slaves(ctx)
	if err != nil {
		return fmt.Errorf("list the slaves, to see what fits: %w", err)
	}
	var rooms []*room
	byID := map[offer.SlaveID]*room{}
	for _, s := range slaves {
		if s.State == "connected" && !s.Deactivated {
			text, _ := s.Resources[resource.Ports].(string)
			ports, _ := resource.ParseRanges(text) // a slave may have none
			r := &room{s.ID, sizeOfAmounts(s.Resources), sizeOfAmounts(s.Resources), ports, s.Support}
			r.free.add(sizeOfAmounts(s.Used), -1)
			rooms, byID[s.ID] = append(rooms, r), r
		}
	}
	var running []marathonapi.Status
	if a.marathon != nil {
		if running, err = a.marathon.Statuses(ctx, ""); err != nil {
			return err
		}
	}
	var changes []*Change
	for _, d := range a.defs {
		for i := range d.changes {
			if d.kind != kindObject { // only a pass knows its tasks
				changes = append(changes, &d.changes[i])
			}
		}
	}
	for _, c := range changes {
		old, _ := sizeOf(c.Kind, c.Before)
		for _, id := range marathonapi.Find(running, c.ID).Slaves {
			if r := byID[id]; r != nil {
				r.free.add(old, 1)
			}
		}
	}
	for _, c := range changes {
		each, n := sizeOf(c.Kind, c.After)
		switch able, missing := ableRooms(rooms, c); {
		case n == 0:
		case len(able) == 0 && missing != 0:
			c.Fit = &Fit{Instances: n, Text: "does not fit: it needs " + missing.String()}
		default:
			c.Fit = place(able, each, portsOf(c.Kind, c.After), n, c.Kind != kindJob)
		}
	}
	return nil
}

// ableRooms returns the slaves that can run an app or a pod, and what one of the others lacks.
func ableRooms(rooms []*room, c *Change) (able []*room, lacking offer.Abilities) {
	var needs []offer.Needs
	parts, _ := partsOf(c.Kind, c.After)
	for _, p := range parts {
		t := p.Task("instance", nil).Task
		needs = append(needs, t.Needs())
	}
	for _, r := range rooms {
		var missing offer.Abilities
		for _, n := range needs {
			missing |= r.support.Missing(n)
		}
		if missing == 0 {
			able = append(able, r)
		} else {
			lacking = missing
		}
	}
	return able, lacking
}

// place finds room for n instances. With keep, they stay there; a job's run does not.
func place(rooms []*room, each size, ports portNeed, n int, keep bool) *Fit {
	f, ever, need := &Fit{Instances: n}, false, each.String()
	if len(ports.fixed) > 0 {
		need += ";ports:" + ports.fixed.String()
	}
	for _, r := range rooms {
		if !r.ports.Contains(ports.fixed) || r.ports.Count() < ports.fixed.Count()+uint64(ports.any) {
			continue
		}
		most := n - f.Room
		if len(ports.fixed) > 0 {
			most = min(most, 1)
		}
		here := r.free.holds(each, most)
		if keep {
			r.free.add(each, -float64(here))
		}
		f.Room += here
		ever = ever || r.total.holds(each, 1) == 1
	}
	switch {
	case f.Room == n:
		f.Text = fmt.Sprintf("fits: %d x %s (constraints and quotas not checked)", n, need)
	case ever:
		f.Text = fmt.Sprintf("would wait: there is room for %d of %d x %s", f.Room, n, need)
	default:
		f.Text = "does not fit: no active slave has " + need
		if ports.any == 1 {
			f.Text += " and 1 port"
		} else if ports.any > 1 {
			f.Text += fmt.Sprintf(" and %d ports", ports.any)
		}
	}
	return f
}
