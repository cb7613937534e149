package console

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/api/console/host"
	"github.com/meros-project/meros/internal/api/top"
	"github.com/meros-project/meros/internal/auth/visibility"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

const (
	overviewDemands = 5
	overviewEvents  = 8
)

type overview struct {
	Whole      bool     // the reader may see the cluster, and not only frameworks
	NoAccess   []string // why the reader sees nothing
	CatchingUp bool
	Absent     bool // a notice says that a master or a slave is away
	Troubles   []trouble
	Recent     []trouble // past events
	Slaves     int
	Connected  int
	Frameworks int
	Running    int
	Starting   int
	Waiting    int
	Units      int
	Charts     []chart
	Use        useCard
	Loans      *loansTile // nil unless a slave lends
	Masters    []masterRow
	Epoch      uint64
	Demands    []demandRow
	Events     []eventRow
}

type loansTile struct {
	CPUs, Memory string // borrowed, of the spare
	Evicted      int
}

type masterRow struct {
	ID, Address string
	Badge       badge
}

func buildOverview(q *request) (any, error) {
	f := &q.snap.figures
	o := &overview{Whole: q.seesCluster(), Epoch: f.Reign, CatchingUp: q.snap.catchingUp}
	if o.Whole {
		o.addMasters(q)
		o.addSlaves(q)
	} else if o.NoAccess = q.explainNoAccess(); o.NoAccess != nil {
		return o, nil
	}
	o.addProblems(q)
	o.addWork(q)
	o.Use = q.measureUse(top.Query{By: top.ByRoles, PreferReports: true})
	o.Events = q.events(overviewEvents, func(e *host.Event) bool {
		return e.Name != "slave admitted" && e.Name != "framework admitted" // "registered" or "subscribed" follows at once
	})
	return o, nil
}

// explainNoAccess returns nil unless the policy has no rule for the reader.
func (q *request) explainNoAccess() []string {
	reader, _ := access.PrincipalFrom(q.Context())
	unnamed := q.s.src.ExplainNoRule(reader)
	if unnamed == "" {
		return nil
	}

	sentences := []string{sentence(unnamed)}
	fromProvider := strings.Contains(reader.Name, "@") || strings.HasPrefix(reader.Name, "sso:")
	if sso := q.s.src.SSO; sso != nil && fromProvider && len(reader.Groups) == 0 {
		if advice := sso.GroupsAdvice(); advice != "" {
			sentences = append(sentences, capital(advice))
		}
	}
	return sentences
}

func (o *overview) addMasters(q *request) {
	for _, m := range q.s.members(q.Context()) {
		down := slices.ContainsFunc(q.snap.problems, func(p mastercore.Problem) bool {
			return p.Code == "master-unreachable" && p.Subject == m.Address && p.Framework == nil
		})
		row := masterRow{m.ID, m.Address, badge{idle, "Follower"}}
		switch {
		case m.Address == q.snap.figures.Master:
			row.Badge = badge{good, "Leader"}
		case down:
			row.Badge = badge{bad, "Not answering"}
		case !m.Voter:
			row.Badge.Text = "Non-voter"
		}
		o.Masters = append(o.Masters, row)
	}
}

func (o *overview) addSlaves(q *request) {
	f := &q.snap.figures
	o.Slaves, o.Connected = len(q.snap.usage.Slaves)-f.Slaves[mastercore.SlaveGone], f.Slaves[mastercore.SlaveConnected]
	if l := f.Lending; l.Slaves > 0 {
		o.Loans = &loansTile{gaugeOf(resource.CPUs, l.Borrowed.CPUs, l.Spare.CPUs).Caption, gaugeOf(resource.Mem, l.Borrowed.Mem, l.Spare.Mem).Caption,
			int(l.Evicted)}
	}
	samples := append(q.s.history.all(), sample{q.now, f.Total, f.Used})
	for _, kind := range [][3]string{{resource.CPUs, "CPU", busy}, {resource.Mem, "Memory", "second"}, {resource.GPUs, "GPU", warn}} {
		name := kind[0]
		if f.Total.Get(name) == 0 {
			continue
		}
		points := make([]point, len(samples))
		for i, s := range samples {
			points[i] = point{s.at, s.used.Get(name).Float(), s.total.Get(name).Float()}
		}
		c := chartOf(kind[1]+" allocated", kind[2], points, time.Minute, 5*time.Minute, 15*time.Minute, 30*time.Minute, historySpan)
		c.Now = gaugeOf(name, f.Used.Get(name), f.Total.Get(name)).Caption
		o.Charts = append(o.Charts, c)
	}
}

// addWork counts the frameworks, tasks and demands that the reader may see.
func (o *overview) addWork(q *request) {
	all := true
	for f := range q.snap.view.Frameworks() {
		if !q.seesFramework(&f.Framework) {
			all = false
		} else if !f.Completed {
			o.Frameworks++
		}
	}
	states := q.snap.figures.Tasks
	if !all {
		clear(states[:])
		q.scanTasks("", func(t *mastercore.TaskBrief) bool { return !t.State.Terminal() }, func(t *mastercore.TaskBrief) {
			states[t.State]++
		})
	}
	o.Running, o.Starting = states[offer.Running], states[offer.Staging]+states[offer.Starting]
	for _, d := range q.demands() {
		o.Waiting, o.Units = o.Waiting+1, o.Units+d.Waiting
		if len(o.Demands) < overviewDemands {
			o.Demands = append(o.Demands, q.demandRow(d))
		}
	}
}

type eventRow struct {
	Time          time.Time
	Name          string
	Subject, Link string
	Text          string
}

// events returns the newest events that pass keep and that the reader may see.
func (q *request) events(most int, keep func(*host.Event) bool) []eventRow {
	var rows []eventRow
	whole := q.seesCluster()
	for _, e := range slices.Backward(q.s.src.Events()) {
		if len(rows) == most {
			break
		}
		if !keep(&e) || e.Framework == "" && !whole || e.Framework != "" && !q.seesTask(e.Framework, e.Task) {
			continue
		}
		row := eventRow{Time: e.Time, Name: capital(e.Name), Text: e.Text}
		switch {
		case e.Task != "" && e.Framework != "":
			row.Subject, row.Link = string(e.Task), link("task", "framework", e.Framework, "id", e.Task)
		case e.Framework != "":
			row.Subject, row.Link = q.frameworkName(e.Framework), link("tasks", "framework", e.Framework)
		case e.Slave != "":
			row.Subject, row.Link = q.hostname(e.Slave), link("slave", "id", e.Slave)
		}
		if e.Name == "plan expired" { // its text is a demand's ID
			row.Text = demandName(offer.DemandID(e.Text))
		}
		if strings.EqualFold(row.Text, row.Subject) {
			row.Text = ""
		}
		rows = append(rows, row)
	}
	return rows
}

func (q *request) frameworkName(id offer.FrameworkID) string {
	f, _ := q.snap.view.Framework(id)
	if !q.seesFramework(&f.Framework) && !visibility.RunsForOthers(&f.Framework) {
		return string(id)
	}
	return cmp.Or(f.Name, string(id))
}

func (q *request) hostname(id offer.SlaveID) string {
	if s := q.slaveBrief(id); s != nil {
		return s.Hostname
	}
	return string(id)
}
