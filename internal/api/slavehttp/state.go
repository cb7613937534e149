package slavehttp

import (
	"encoding/json"
	"net"
	"net/http"

	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/internal/proto/mesosjson"
	"github.com/meros-project/meros/offer"
)

type stateJSON struct {
	Version    string                    `json:"version"`
	StartTime  float64                   `json:"start_time"`
	ID         offer.SlaveID             `json:"id"`
	PID        string                    `json:"pid"`
	Hostname   string                    `json:"hostname"`
	Master     string                    `json:"master_hostname,omitempty"`
	Resources  map[string]any            `json:"resources"`
	Reserved   map[string]map[string]any `json:"reserved_resources"` // by role
	Unreserved map[string]any            `json:"unreserved_resources"`
	Attributes map[string]any            `json:"attributes"`
	Flags      struct{}                  `json:"flags"`
	Frameworks []frameworkJSON           `json:"frameworks"`
	Completed  []frameworkJSON           `json:"completed_frameworks"` // none: a slave forgets what is over
}

type frameworkJSON struct {
	ID                 offer.FrameworkID `json:"id"`
	Name               string            `json:"name"`
	User               string            `json:"user"`
	Principal          string            `json:"principal,omitempty"`
	Checkpoint         bool              `json:"checkpoint"`
	Executors          []*executorJSON   `json:"executors"`
	CompletedExecutors []*executorJSON   `json:"completed_executors"`
}

// An executorJSON is an executor with its tasks. A task that has none stands in one of its own, with its id, as Mesos' command tasks do.
type executorJSON struct {
	ID        string            `json:"id"`
	Name      string            `json:"name"`
	Source    string            `json:"source"`
	Container string            `json:"container"`
	Directory string            `json:"directory"` // its sandbox, as /files/browse takes it
	Role      string            `json:"role"`
	Resources map[string]any    `json:"resources"`
	Labels    []mesosjson.Label `json:"labels,omitempty"`
	Tasks     []mesosjson.Task  `json:"tasks"`
	Queued    []mesosjson.Task  `json:"queued_tasks"` // those that nothing was heard of yet
	Completed []mesosjson.Task  `json:"completed_tasks"`
}

// state answers with everything that the slave holds.
func (s *Source) state(w http.ResponseWriter, r *http.Request) {
	v := s.View(r.Context())
	if v == nil {
		http.Error(w, "the slave does not run", http.StatusServiceUnavailable)
		return
	}
	total := v.Slave.Resources
	out := stateJSON{Version: s.Version, StartTime: mesosjson.Seconds(s.Made), ID: v.Slave.ID, PID: mesosjson.PID("slave(1)", v.Slave.Address),
		Hostname: v.Slave.Hostname, Resources: mesosjson.Amounts(total), Reserved: mesosjson.Reserved(total), Unreserved: mesosjson.Amounts(total.Unreserved()),
		Attributes: mesosjson.Attributes(v.Slave.Attributes), Frameworks: []frameworkJSON{}, Completed: []frameworkJSON{}}
	if host, _, err := net.SplitHostPort(s.Master()); err == nil {
		out.Master = host
	}
	for i := range v.Frameworks {
		out.Frameworks = append(out.Frameworks, frameworkOf(v, &v.Frameworks[i]))
	}
	reply(w, out)
}

func frameworkOf(v *slavecore.View, f *slavecore.FrameworkView) frameworkJSON {
	out := frameworkJSON{ID: f.ID, Name: f.Name, User: f.User, Principal: f.Principal, Checkpoint: !f.NoCheckpoint, Executors: []*executorJSON{},
		CompletedExecutors: []*executorJSON{}}
	add := func(x executorJSON) *executorJSON {
		x.Tasks, x.Queued, x.Completed = []mesosjson.Task{}, []mesosjson.Task{}, []mesosjson.Task{}
		out.Executors = append(out.Executors, &x)
		return &x
	}
	executors := map[offer.ExecutorID]*executorJSON{}
	for i := range f.Executors {
		e := &f.Executors[i]
		executors[e.ID] = add(executorJSON{ID: string(e.ID), Name: e.Name, Source: string(e.ID), Container: e.Container, Role: e.Role,
			Directory: "/frameworks/" + string(f.ID) + "/executors/" + string(e.ID), Resources: mesosjson.Amounts(e.Resources), Labels: mesosjson.Labels(e.Labels)})
	}
	for i := range f.Tasks {
		t := &f.Tasks[i]
		x := executors[t.Executor]
		if x == nil {
			x = add(executorJSON{ID: string(t.ID), Name: t.Name, Source: string(t.ID), Container: t.Container, Role: t.Role,
				Directory: "/frameworks/" + string(f.ID) + "/tasks/" + string(t.ID), Resources: mesosjson.Amounts(t.Resources)})
		}
		row := taskOf(v, f, t)
		switch {
		case t.State.Terminal():
			x.Completed = append(x.Completed, row)
		case len(row.Statuses) == 0:
			x.Queued = append(x.Queued, row)
		default:
			x.Tasks = append(x.Tasks, row)
		}
	}
	return out
}

func taskOf(v *slavecore.View, f *slavecore.FrameworkView, t *slavecore.TaskView) mesosjson.Task {
	amounts, _ := json.Marshal(mesosjson.Amounts(t.Resources)) // numbers and texts always have a form
	out := mesosjson.Task{ID: t.ID, Name: t.Name, Framework: f.ID, Executor: t.Executor, Slave: v.Slave.ID, State: t.State, Resources: amounts, Role: t.Role,
		Statuses: []mesosjson.Status{}, Labels: mesosjson.Labels(t.Labels), Discovery: mesosjson.DiscoveryOf(t.Discovery)}
	if !t.Status.Time.IsZero() {
		out.Statuses = append(out.Statuses, mesosjson.StatusOf(&t.Status, v.Slave.Address))
	}
	return out
}
