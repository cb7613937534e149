// Package top answers on the leading master what tasks really use, for meros top and the console.
// It asks slaves over their own connections, and keeps the totals that they send with their pongs.
// Package internal/host/metering is the slave's side.
package top

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// What the rows of a Result stand for.
const (
	ByTasks  = "tasks"
	ByApps   = "apps"
	ByRoles  = "roles"
	BySlaves = "slaves"
)

// Groupings returns the values of Query.By, the default first.
func Groupings() []string { return []string{ByTasks, ByApps, ByRoles, BySlaves} }

// Orders returns the values of Query.Sort, the default first.
func Orders() []string { return []string{"cpu", "memory", "throttled", "volumes", "name"} }

// MaxRows is the highest Query.Limit.
const MaxRows = 20_000

// A Query selects running tasks, and says how to add them up.
type Query struct {
	Filter
	By, Sort string
	Limit    int // of the rows; zero returns only the total
	// PreferReports uses the slaves' periodic totals if they can answer the query. Otherwise only a
	// cluster that is too large to be asked does.
	PreferReports bool
}

// A Filter selects tasks. Fields that are zero select all.
type Filter struct {
	Framework offer.FrameworkID
	Slave     offer.SlaveID
	Role      string // includes the roles below it
	App       string // exactly as in Row.App
	// Name is a task's ID, or in any letter case its name, its app, a group of apps, or the last
	// parts of an app's ID.
	Name string
	Job  *Job
}

// A Result is the answer to a Query, and of GET /top.
type Result struct {
	Rows     []Row     `json:"rows"`
	MoreRows int       `json:"more_rows"` // beyond the limit; Total includes them
	Total    Row       `json:"total"`
	Omitted  int       `json:"omitted_tasks"` // beyond what one query may ask about; not in Total
	Missing  []Missing `json:"missing"`

	Waited time.Duration `json:"-"` // for slaves
}

// Missing names a slave whose tasks are not measured.
type Missing struct {
	Slave    offer.SlaveID `json:"slave_id"`
	Hostname string        `json:"hostname"`
	Why      string        `json:"why"` // completes "the slave ..."
}

// Warnings says what the figures leave out. It gives each cause once.
func (r *Result) Warnings() []string {
	const maxCauses = 5
	var causes []string
	slaves := map[string][]string{}
	for _, s := range r.Missing {
		if slaves[s.Why] == nil {
			causes = append(causes, s.Why)
		}
		slaves[s.Why] = append(slaves[s.Why], fmt.Sprintf("%s (%s)", s.Slave, s.Hostname))
	}

	var lines []string
	more := len(r.Missing)
	for _, why := range causes[:min(len(causes), maxCauses)] {
		lines = append(lines, describeMissing(slaves[why], why))
		more -= len(slaves[why])
	}
	if more > 0 {
		lines = append(lines, fmt.Sprintf("not measured: %d more slaves, which meros top --json names", more))
	}
	if r.Omitted > 0 {
		lines = append(lines, fmt.Sprintf("%d tasks are left out, because one query covers at most %d tasks on %d slaves; choose an app, a role or a slave",
			r.Omitted, maxTasks, maxSlaves))
	}
	return lines
}

func describeMissing(slaves []string, why string) string {
	const maxNamed = 5
	line := fmt.Sprintf("not measured: slave %s %s", slaves[0], why)
	if len(slaves) > 1 {
		line += "; the same goes for " + strings.Join(slaves[1:min(len(slaves), maxNamed)], ", ")
	}
	if more := len(slaves) - maxNamed; more > 0 {
		line += fmt.Sprintf(" and %d more, which meros top --json names", more)
	}
	return line
}

// A Cluster is the leader's state at one moment.
type Cluster struct {
	View *mastercore.View // not filtered
	// Links has an entry for each connected slave, which is nil if its release measures nothing.
	Links map[offer.SlaveID]*Link
}

// Top answers a query about the tasks that the caller of ctx may see.
func (c Cluster) Top(ctx context.Context, q Query) Result {
	t := newTable(q.By)
	seesAll := access.Can(ctx, access.ViewFramework, access.Object{})
	reported := q.Filter == Filter{} && (q.By == ByRoles || q.By == BySlaves)
	if seesAll && reported && (q.PreferReports || c.tooLarge()) {
		c.addReports(t)
		return t.finish(q)
	}
	targets := c.selectTasks(ctx, q.Filter)
	if seesAll { // the order would show a tenant where others are busy
		sortBusiestFirst(targets)
	}
	targets, t.result.Omitted = trim(targets)
	t.result.Waited = ask(ctx, targets)
	for _, target := range targets {
		c.addAnswer(t, target)
	}
	return t.finish(q)
}

// whyUnlinked says why a slave has no Link.
func (c Cluster) whyUnlinked(s *mastercore.SlaveBrief) string {
	switch _, connected := c.Links[s.ID]; {
	case connected:
		return "does not report use"
	case s.State == mastercore.SlaveRecovering:
		return "has not reached the new leader yet"
	case s.State == mastercore.SlaveConnected: // the view is a moment old
		return "is disconnected"
	}
	return "is " + string(s.State)
}

const marathon = "marathon"

// isMarathon is also true of a second one, such as marathon-test. It decides names, and no rights.
func isMarathon(f *offer.Framework) bool { return strings.Contains(f.Name, marathon) }

// appOf returns the Marathon app or pod of a task, its Chronos job, its controller's object, or else
// its name.
func appOf(f *offer.Framework, id offer.TaskID, name string) string {
	if isMarathon(f) {
		if app := frameworknames.AppOfVolume(string(id)); app != "" { // its tasks and volumes are named alike
			return app
		}
	}
	if rest, ok := strings.CutPrefix(string(id), f.Name+"~"); ok && f.ServesKind() {
		object, _, _ := strings.Cut(rest, "~")
		return f.Name + "/" + object
	}
	if job, ok := strings.CutPrefix(name, "ChronosTask:"); ok && strings.HasPrefix(string(id), "ct:") {
		name = job
	}
	if name == "" {
		return string(id)
	}
	return name
}
