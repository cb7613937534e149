package console

import (
	"cmp"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/auth/visibility"
	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/storage/history"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

type taskPage struct {
	taskRow
	Task      *mastercore.Task
	Labels    []resource.Label
	Ports     string
	Outcome   string
	Run       runFacts
	RunNote   string // why Run is empty
	History   []historyRow
	Charts    []chart
	UsageNote string

	CanKill, CanRead bool
	Tab              string // stdout, stderr or files
	File             string // that is shown; empty for a directory
	Crumbs           []fileRow
	Files            []fileRow
	FilesNote        string
	Pager            pager
}

type historyRow struct {
	Badge   badge
	Message string
	Time    time.Time
}

// task returns the task that the parameters framework and id name, and its object. A task that the
// reader may not see does not exist.
func (q *request) task() (*mastercore.Task, access.Object, error) {
	t, _, object, err := q.taskAndRecord()
	return t, object, err
}

// taskAndRecord is task. It asks the slaves for a task that the leader has forgotten, and then also
// returns its record.
func (q *request) taskAndRecord() (*mastercore.Task, *history.Record, access.Object, error) {
	framework, id := offer.FrameworkID(q.param("framework")), offer.TaskID(q.query.Get("id"))
	var found *mastercore.Task
	var object access.Object
	q.snap.view.ScanTasks(func(f *offer.Framework) bool {
		if f.ID != framework {
			return false
		}
		object = visibility.OfTask(*f, id)
		return q.can(access.ViewFramework, object)
	}, func(t *mastercore.TaskBrief) bool {
		// An ID can be used again after its task has ended. The latest use counts.
		if t.ID == id && (found == nil || !t.State.Terminal() || t.Time.After(found.Status.Time)) {
			found = new(q.snap.view.TaskAt(t.Ref))
		}
		return found == nil || found.Latest.Terminal()
	})
	if found != nil {
		object.Task, object.Slave = id, found.Slave
		return found, nil, object, nil
	}
	var result history.Result
	if framework != "" && id != "" {
		var err error
		if result, err = q.askHistory(history.Query{Framework: framework, ID: id, Limit: 1}); err != nil {
			return nil, nil, object, err
		}
	}
	if len(result.Records) == 0 {
		return nil, nil, object, failf(http.StatusNotFound, "There is no task %.120q of framework %.40q that you may see. %s", id, framework,
			cmp.Or(q.missingNote(result.Missing), "Slaves forget tasks some time after they end."))
	}
	record := &result.Records[0]
	found = taskOf(record)
	if s, ok := q.snap.view.Slave(found.Slave); ok {
		found.Address = s.Address
	}
	return found, record, record.Object(), nil
}

// describe asks the task's slave for its command and, after its end, its usage.
func (p *taskPage) describe(q *request) {
	t := p.Task
	result, err := q.askHistory(history.Query{Framework: t.Framework, Slave: t.Slave, ID: t.ID, Live: !t.Latest.Terminal(), Limit: 1})
	if p.RunNote = q.missingNote(result.Missing); err != nil {
		p.RunNote = failureOf(err).Message
	}
	if len(result.Records) > 0 && result.Records[0].State.Terminal() == t.Latest.Terminal() {
		p.Run = factsOf(&result.Records[0])
	}
}

// streamWithOutput returns stdout, unless only stderr has output.
func (q *request) streamWithOutput(t *mastercore.Task) string {
	box := q.sandboxOf(t)
	if _, size, err := box.read("stdout", -1, 1); err == nil && size == 0 {
		if _, size, _ := box.read("stderr", -1, 1); size > 0 {
			return "stderr"
		}
	}
	return "stdout"
}

func buildTask(q *request) (any, error) {
	tab, errTab := q.choice("tab", "stdout", "stderr", "files")
	t, record, object, err := q.taskAndRecord()
	if err := cmp.Or(err, errTab); err != nil {
		return nil, err
	}
	p := &taskPage{taskRow: q.taskRow(t), Task: t, Labels: capped(t.Labels), Ports: t.Resources.Ports().String(), Tab: cmp.Or(tab, "stdout"),
		CanKill: !t.Latest.Terminal() && q.can(access.KillTask, object), CanRead: q.can(access.ReadTask, object)}
	if len(t.Resources.Ports()) == 0 {
		p.Ports = ""
	}
	if record != nil {
		p.taskRow, p.Run = q.recordRow(record), factsOf(record)
	} else {
		p.describe(q)
	}
	q.title = p.Name
	visible := func(message string) string {
		if p.CanRead {
			return message
		}
		return phrase.WithoutStderr(message)
	}
	if t.State.Terminal() || t.State == offer.Unreachable {
		if p.Outcome = visible(t.Status.Message); p.Outcome == "" && t.Status.Exit != nil {
			p.Outcome = t.Status.Exit.String()
		}
	}
	for _, e := range q.s.statuses.of(t, q.snap.figures.At) {
		row := historyRow{stateBadge(e.state, e.health < 0), visible(e.message), e.at}
		if e.health > 0 && e.state == offer.Running {
			row.Badge.Text = "Healthy"
		}
		p.History = append(p.History, row)
	}
	switch {
	case !p.CanRead:
	case tab == "":
		p.Tab = q.streamWithOutput(t)
		p.File = p.Tab
	case p.Tab != "files":
		p.File = p.Tab
	default:
		if err := cmp.Or(q.check(access.ReadTask, object), p.browse(q)); err != nil {
			return nil, err
		}
	}
	if t.Latest == offer.Running {
		p.measure(q)
	}
	return p, nil
}

// browse shows the directory or the file that the parameter dir or file names.
func (p *taskPage) browse(q *request) error {
	p.File = cleanPath(q.query.Get("file"))
	dir := cleanPath(q.query.Get("dir"))
	if p.File != "" {
		dir = cleanPath(path.Dir(p.File))
	}
	for d := dir; d != "" && len(p.Crumbs) < maxItems; d = cleanPath(path.Dir(d)) {
		p.Crumbs = append(p.Crumbs, fileRow{Name: path.Base(d), Path: d})
	}
	slices.Reverse(p.Crumbs)
	if p.File != "" {
		return nil
	}
	files, err := q.sandboxOf(p.Task).list(dir)
	if err != nil {
		p.FilesNote = failureOf(err).Message
		return nil
	}
	p.Files, p.Pager, err = paged(q, files)
	return err
}

// FileName is the last element of the path of the file that is shown.
func (p *taskPage) FileName() string { return p.File[strings.LastIndexByte(p.File, '/')+1:] }

// measure asks the slave what the task uses. A rate needs two readings, so the charts grow while
// somebody watches.
func (p *taskPage) measure(q *request) {
	t := p.Task
	var containers []struct {
		Framework  offer.FrameworkID `json:"framework_id"`
		Source     string            `json:"source"`
		Statistics *reading          `json:"statistics"`
	}
	var id string
	if t.Status.Container != nil {
		id = t.Status.Container.ID
	}
	if err := q.slaveOf(t).get(link("/containers", "container_id", id), &containers); err != nil {
		p.UsageNote = failureOf(err).Message
		return
	}
	p.UsageNote = "The slave measures them only with its cgroup isolator."
	for _, c := range containers {
		if !c.Statistics.measured() || c.Framework != t.Framework || c.Source != string(t.ID) && c.Source != string(t.Executor) {
			continue
		}
		readings := q.s.meters.add(string(t.Slave)+"/"+id+"/"+string(t.Framework)+"/"+c.Source, q.now, *c.Statistics)
		p.Charts, p.UsageNote = usageCharts(readings, t.Resources), ""
	}
}

func usageCharts(readings []reading, limits resource.Resources) []chart {
	var cpu, mem []point
	for i, r := range readings {
		at := time.UnixMilli(int64(r.Timestamp * 1000))
		mem = append(mem, point{at, max(r.Memory-r.Reclaimable, r.RSS), cmp.Or(r.MemoryLimit, limits.Mem().Float()*(1<<20))})
		if i > 0 {
			before := readings[i-1]
			rate := max(r.User+r.System-before.User-before.System, 0) / (r.Timestamp - before.Timestamp)
			if i == 1 {
				cpu = append(cpu, point{mem[0].at, rate, limits.CPUs().Float()})
			}
			cpu = append(cpu, point{at, rate, limits.CPUs().Float()})
		}
	}
	cpuChart := chart{Title: "CPU", Tone: busy, Now: "measuring", Span: short(time.Minute)}
	if len(cpu) > 0 {
		cpuChart = chartOf("CPU", busy, cpu, time.Minute, meterSpan)
		cpuChart.Now = decimal(cpu[len(cpu)-1].used) + " of " + decimal(limits.CPUs().Float())
	}
	memChart := chartOf("Memory", "second", mem, time.Minute, meterSpan)
	memChart.Now = byteSize(mem[len(mem)-1].used) + " of " + byteSize(mem[len(mem)-1].total)
	return []chart{cpuChart, memChart}
}

const (
	meterSpan = 5 * time.Minute
	// maxMeters is how many tasks' readings are kept, and maxReadings how many of each.
	maxMeters, maxReadings = maxStreams, 400
)

// A reading is what a slave says that a container uses.
type reading struct {
	Timestamp   float64 `json:"timestamp"`
	User        float64 `json:"cpus_user_time_secs"`
	System      float64 `json:"cpus_system_time_secs"`
	Memory      float64 `json:"mem_total_bytes"`
	RSS         float64 `json:"mem_rss_bytes"`
	Reclaimable float64 `json:"mem_reclaimable_bytes"`
	MemoryLimit float64 `json:"mem_limit_bytes"`
}

// measured is false for the zeros of a slave without the cgroup isolator.
func (r *reading) measured() bool { return r != nil && r.User+r.System+r.Memory+r.RSS > 0 }

// meters holds the recent readings of the tasks that were looked at last.
type meters struct {
	mu   sync.Mutex
	byID map[string]*meter
}

type meter struct {
	read     time.Time
	readings []reading
}

// add records a reading and returns those of the same container, oldest first.
func (m *meters) add(id string, now time.Time, r reading) []reading {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.byID == nil {
		m.byID = map[string]*meter{}
	}
	one := m.byID[id]
	if one == nil {
		if len(m.byID) == maxMeters {
			oldest := ""
			for other, x := range m.byID {
				if oldest == "" || x.read.Before(m.byID[oldest].read) {
					oldest = other
				}
			}
			delete(m.byID, oldest)
		}
		one = &meter{}
		m.byID[id] = one
	}
	one.read = now
	list := slices.DeleteFunc(one.readings, func(old reading) bool { return r.Timestamp-old.Timestamp > meterSpan.Seconds() })
	// Readings that are close together, from several readers, would give a noisy rate.
	if n := len(list); n == 0 || r.Timestamp-list[n-1].Timestamp > 0.8 {
		list = append(list[max(n+1-maxReadings, 0):], r)
	}
	one.readings = list
	return slices.Clone(list)
}
