package launcher

import (
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/meros-project/meros/framework/launcher/internal/queue"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/metrics"
	"github.com/meros-project/meros/offer/access"
)

func (a *api) metrics(w http.ResponseWriter, r *http.Request) {
	if access.Allow(w, r, access.ViewMetrics, access.Object{}) {
		metrics.Write(w, r, nil, a.l.figures())
	}
}

// figures has those of jobs only on the leading instance, so that a sum over all instances counts each
// job once.
func (l *Launcher) figures() []metrics.Figure {
	stats, leading := l.stats()
	list := figureList{labels: map[string]string{"launcher": strings.ToValidUTF8(l.name(), "?")}, out: new([]metrics.Figure)}
	list.gauge("leading", "1 if this instance leads, else 0.", metrics.One(leading))
	if leading {
		const help = "Memory that jobs take, by the launcher's own count."
		list.with("jobs", "open").gauge("memory_bytes", help, float64(stats.OpenBytes))
		list.with("jobs", "ended").gauge("memory_bytes", help, float64(stats.EndedBytes))
		list.gauge("memory_limit_bytes", "Memory of open jobs at which submissions are refused.", float64(stats.SubmitBytes))
	}
	for i := range stats.Names {
		list.with("function", stats.Names[i].Name).addName(&stats.Names[i])
	}
	for i := range stats.Periodics {
		list.with("schedule", stats.Periodics[i].Name).addSchedule(&stats.Periodics[i].Status)
	}
	return *list.out
}

func (l *Launcher) stats() (stats queue.Stats, leading bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if ld := l.leader(); ld.serving() {
		return ld.queue.Stats(l.now()), true
	}
	return stats, false
}

// A figureList adds figures with some labels to a list that its copies share.
type figureList struct {
	labels map[string]string
	out    *[]metrics.Figure
}

func (f figureList) with(label, value string) figureList {
	f.labels = maps.Clone(f.labels)
	f.labels[label] = strings.ToValidUTF8(value, "?")
	return f
}

func (f figureList) add(figure metrics.Figure) {
	figure.Name = "meros_launcher_" + figure.Name
	figure.Labels = f.labels
	*f.out = append(*f.out, figure)
}

func (f figureList) gauge(name, help string, value float64) {
	f.add(metrics.Figure{Name: name, Help: help, Value: value})
}

func (f figureList) counter(name, help string, value uint64) {
	f.add(metrics.Figure{Name: name, Help: help, Total: true, Value: float64(value)})
}

func (f figureList) histogram(name, help string, h *queue.Histogram) {
	out := &metrics.Histogram{AtMost: map[float64]uint64{}, Sum: h.Seconds}
	for i, n := range h.Buckets {
		out.Count += n
		if i < len(queue.HistogramBounds) {
			out.AtMost[queue.HistogramBounds[i].Seconds()] = out.Count
		}
	}
	f.add(metrics.Figure{Name: name, Help: help, Histogram: out})
}

func (f figureList) addName(s *queue.NameStats) {
	const (
		oldestHelp = "Longest time for which a job has been in this state, or 0."
		endedHelp  = "Jobs that have ended under this leader."
	)
	for _, open := range s.Open {
		f.with("state", string(open.State)).gauge("jobs", "Jobs that have not ended. Those that sleep are suspended.", float64(open.Count))
	}
	f.with("state", string(job.Waiting)).gauge("oldest_job_age_seconds", oldestHelp, s.OldestWaiting.Seconds())
	f.with("state", string(job.Running)).gauge("oldest_job_age_seconds", oldestHelp, s.OldestRunning.Seconds())
	f.addCalls(s)
	f.counter("jobs_submitted", "Jobs that were added under this leader, with children and periodic ones.", s.Submitted)
	f.with("outcome", string(job.Succeeded)).counter("jobs_ended", endedHelp, s.Succeeded)
	f.with("outcome", string(job.Failed)).counter("jobs_ended", endedHelp, s.Failed)
	f.with("outcome", string(job.Cancelled)).counter("jobs_ended", endedHelp, s.Cancelled)
	f.counter("retries", "Attempts that failed or were lost, and were followed by another.", s.Retries)
	f.histogram("wait_seconds", "Time from when an attempt could start until its launch.", &s.Wait)
	f.histogram("run_seconds", "Time from the launch of an attempt until its end.", &s.Run)
}

// maxVersionSeries bounds the versions of one function. The oldest say when a branch can go.
const maxVersionSeries = 16

func (f figureList) addCalls(s *queue.NameStats) {
	f.gauge("parked_calls", "Calls that the deployed code cannot continue.", float64(s.Parked))
	f.gauge("calls_without_worker", "Calls that wait because no slave's program has their function.", float64(s.NoWorker))
	versions := slices.Sorted(maps.Keys(s.Versions))
	for _, v := range versions[:min(len(versions), maxVersionSeries)] {
		f.with("version", strconv.Itoa(v)).gauge("open_workflows", "Open calls that have stored a child, a wait or a clean-up.", float64(s.Versions[v]))
	}
}

func (f figureList) addSchedule(s *job.PeriodicStatus) {
	f.counter("schedule_skipped", "Due times of a periodic job that got no job.", uint64(s.Skipped))
	f.gauge("schedule_failures", "Runs of a periodic job that have failed since its last success.", float64(s.Failures))
	f.gauge("schedule_paused", "1 if a periodic job is paused, else 0.", metrics.One(s.Paused))
}
