package masterhttp

import (
	"iter"
	"net"
	"net/http"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/proto/mesosjson"
	"github.com/meros-project/meros/internal/proto/mesosv1"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// leaderJSON is the master that leads.
type leaderJSON struct {
	ID       string `json:"id"`
	PID      string `json:"pid"`
	Hostname string `json:"hostname"`
	Port     int    `json:"port"`
}

type stateJSON struct {
	versionJSON
	StartTime    float64           `json:"start_time"`
	ElectedTime  float64           `json:"elected_time"`
	ID           string            `json:"id"`
	PID          string            `json:"pid"`
	Hostname     string            `json:"hostname"`
	Cluster      string            `json:"cluster"`
	Leader       string            `json:"leader"`
	LeaderInfo   leaderJSON        `json:"leader_info"`
	Flags        map[string]string `json:"flags"`
	Capabilities []string          `json:"capabilities"`
}

type executorJSON struct {
	ID        offer.ExecutorID  `json:"executor_id"`
	Name      string            `json:"name"`
	Framework offer.FrameworkID `json:"framework_id"`
	Slave     offer.SlaveID     `json:"slave_id"`
	Role      string            `json:"role"`
	Resources map[string]any    `json:"resources"`
}

type offerJSON struct {
	ID        offer.OfferID     `json:"id"`
	Framework offer.FrameworkID `json:"framework_id"`
	Slave     offer.SlaveID     `json:"slave_id"`
	Resources map[string]any    `json:"resources"`
	For       struct {
		Role string `json:"role"`
	} `json:"allocation_info"`
}

// holdings are what a framework has beside its tasks.
type holdings struct {
	executors []placedExecutor
	offers    []offer.Offer
}

type placedExecutor struct {
	mastercore.Executor
	slave offer.SlaveID
}

// state answers with everything, as Mesos does: what service discovery and dashboards read.
func (h *handler) state(w http.ResponseWriter, _ *http.Request, v *mastercore.View) {
	d := newDocument(w)
	d.fields(h.about(v))
	var recovering []slaveJSON
	var activated, deactivated, unreachable int
	d.list("slaves", func(add func(any) bool) {
		for s := range v.Slaves() {
			switch s.State {
			case mastercore.SlaveRecovering:
				recovering = append(recovering, slaveOf(s))
			case mastercore.SlaveUnreachable:
				unreachable++
			case mastercore.SlaveConnected, mastercore.SlaveDisconnected:
				if s.Active && s.State == mastercore.SlaveConnected {
					activated++
				} else {
					deactivated++
				}
				if !add(slaveOf(s)) {
					return
				}
			}
		}
	})
	d.field("activated_slaves", activated)
	d.field("deactivated_slaves", deactivated)
	d.field("unreachable_slaves", unreachable)
	d.list("recovered_slaves", func(add func(any) bool) {
		for _, s := range recovering {
			add(s)
		}
	})
	d.frameworks(v, "", h.s.MesosCompat)
	d.field("orphan_tasks", []struct{}{}) // Mesos has none any more either, and readers look for the key
	d.close()
}

// frameworks adds the lists of frameworks with all that they have; only one of them, if only is set.
func (d *document) frameworks(v *mastercore.View, only offer.FrameworkID, compat bool) {
	held := map[offer.FrameworkID]*holdings{} // looked up, never ranged over
	of := func(id offer.FrameworkID) *holdings {
		if held[id] == nil {
			held[id] = &holdings{}
		}
		return held[id]
	}
	for o := range v.Offers() {
		all := of(o.FrameworkID)
		all.offers = append(all.offers, o)
	}
	for s := range v.Slaves() {
		for _, e := range s.Executors {
			all := of(e.Framework)
			all.executors = append(all.executors, placedExecutor{e, s.ID})
		}
	}
	for _, list := range []string{"frameworks", "completed_frameworks"} {
		d.name(list)
		d.open('[')
		for f := range v.Frameworks() {
			if f.Completed == (list == "completed_frameworks") && (only == "" || f.ID == only) && d.fault == nil {
				d.framework(v, &f, of(f.ID), taskMaker{compat: compat})
			}
		}
		d.shut(']')
	}
	d.field("unregistered_frameworks", []struct{}{})
}

// about is what there is to say of the master itself, which leads.
func (h *handler) about(v *mastercore.View) stateJSON {
	sum, address := v.Summary(), h.s.Address()
	started, elected := h.s.Since()
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		host = address
	}
	out := stateJSON{versionJSON: h.versionInfo(), Flags: h.s.Compat.Flags(), Capabilities: capabilityNames(mesosv1.MasterCapabilities),
		StartTime: mesosjson.Seconds(started), ElectedTime: mesosjson.Seconds(elected), ID: sum.Master,
		PID: mesosjson.PID("master", address), Hostname: host, Cluster: string(sum.Cluster)}
	out.Leader = out.PID
	out.LeaderInfo = leaderJSON{out.ID, out.PID, out.Hostname, portOf(address)}
	return out
}

// framework adds one with all that it has.
func (d *document) framework(v *mastercore.View, f *mastercore.Framework, all *holdings, maker taskMaker) {
	d.open('{')
	d.fields(infoOf(*f))
	var used, offered totals
	away := false
	tasks := func(name string, all iter.Seq[mastercore.Task], which func(t *mastercore.Task) bool) {
		d.list(name, func(add func(any) bool) {
			for t := range all {
				if which(&t) {
					row := maker.show(&t)
					if row.State = t.Latest; !add(row) {
						return
					}
				}
			}
		})
	}
	tasks("tasks", v.LiveTasksOf(f.ID), func(t *mastercore.Task) bool {
		if t.State == offer.Unreachable {
			away = true
			return false
		}
		if !t.Latest.Terminal() {
			used.add(t.Resources)
		}
		return true
	})
	tasks("unreachable_tasks", v.LiveTasksOf(f.ID), func(t *mastercore.Task) bool { return away && t.State == offer.Unreachable })
	tasks("completed_tasks", v.EndedTasksOf(f.ID), func(*mastercore.Task) bool { return true })
	d.list("executors", func(add func(any) bool) {
		for _, e := range all.executors {
			used.add(e.Resources)
			add(executorJSON{ID: e.ID, Framework: f.ID, Slave: e.slave, Role: e.Role, Resources: mesosjson.Amounts(e.Resources)})
		}
	})
	d.list("offers", func(add func(any) bool) {
		for _, o := range all.offers {
			offered.add(o.Resources)
			row := offerJSON{ID: o.ID, Framework: f.ID, Slave: o.SlaveID, Resources: mesosjson.Amounts(o.Resources)}
			row.For.Role = o.Role
			add(row)
		}
	})
	d.field("resources", amounts(used, offered))
	d.field("used_resources", amounts(used))
	d.field("offered_resources", amounts(offered))
	d.shut('}')
}

// totals add up the scalars and ranges of many resources, more cheaply than Resources.Add.
type totals struct {
	scalars map[string]resource.Scalar
	ranges  map[string]resource.Ranges // not normalized
}

func (t *totals) add(rs resource.Resources) {
	if t.scalars == nil {
		t.scalars, t.ranges = map[string]resource.Scalar{}, map[string]resource.Ranges{}
	}
	for i := range rs {
		switch r := &rs[i]; r.Type {
		case resource.ScalarType:
			t.scalars[r.Name] += r.Scalar
		case resource.RangesType:
			t.ranges[r.Name] = append(t.ranges[r.Name], r.Ranges...)
		}
	}
}

// amounts returns the sum of totals in the form of mesosjson.Amounts.
func amounts(parts ...totals) map[string]any {
	out, ranges := mesosjson.Amounts(nil), map[string]resource.Ranges{}
	for _, t := range parts {
		for name, amount := range t.scalars {
			before, _ := out[name].(resource.Scalar)
			out[name] = before + amount
		}
		for name, list := range t.ranges {
			ranges[name] = append(ranges[name], list...)
		}
	}
	for name, list := range ranges {
		out[name] = list.Normalize().String()
	}
	return out
}
