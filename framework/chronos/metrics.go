package chronos

import (
	"net/http"

	"github.com/meros-project/meros/framework/internal/programinfo"
	"github.com/meros-project/meros/framework/web"
	"github.com/meros-project/meros/internal/api/metrics"
)

// Describe prints the jobs and their runs as text, for debugging. Times are relative to now.
func (c *Chronos) Describe() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.core.Describe(c.now())
}

const metricsNamespace = "chronos"

func (c *Chronos) serveMetrics(w http.ResponseWriter, r *http.Request) {
	web.Metrics(w, r, metricsNamespace, c.figures())
}

// figures are those of this instance: one that does not lead has no jobs.
func (c *Chronos) figures() []web.Figure {
	leads := c.Leading()
	figures := []web.Figure{{Name: "leadership.elected", Help: "1 if this instance leads, else 0.", Value: int64(metrics.One(leads))}}
	if leads {
		var disabled, running, queued, successes, errors, missed int64
		views := c.views()
		for i := range views {
			v := &views[i]
			if v.Off() {
				disabled++
			}
			running, queued = running+int64(len(v.Active)), queued+int64(v.Queued)
			successes, errors, missed = successes+int64(v.State.Successes), errors+int64(v.State.Errors), missed+int64(v.State.Missed)
		}
		// The last three fall when a job is deleted.
		figures = append(figures, []web.Figure{
			{Name: "jobs.known", Help: "Jobs that are defined.", Value: int64(len(views))},
			{Name: "jobs.disabled", Help: "Jobs that are disabled.", Value: disabled},
			{Name: "runs.running", Help: "Runs that have been launched and have not ended.", Value: running},
			{Name: "runs.queued", Help: "Runs that wait to be launched.", Value: queued},
			{Name: "runs.succeeded", Help: "Successful runs of the jobs that exist now.", Value: successes},
			{Name: "runs.failed", Help: "Failed runs of the jobs that exist now.", Value: errors},
			{Name: "runs.missed", Help: "Missed runs of the jobs that exist now.", Value: missed},
		}...)
	}
	return figures
}

func (c *Chronos) serveLevel(w http.ResponseWriter, r *http.Request) {
	b, err := body(r)
	if err == nil {
		if bad := programinfo.SetLevel(c.cfg.Level, b); bad != nil {
			err = &Error{Status: http.StatusBadRequest, Message: bad.Error()}
		}
	}
	if err != nil {
		refuse(w, r, err)
		return
	}
	_ = answer(w, programinfo.Levels(c.log))
}

func (c *Chronos) serveInfo(w http.ResponseWriter, r *http.Request) error {
	return answer(w, map[string]any{"name": c.cfg.Framework.Name, "version": programinfo.Version(), "elected": c.Leading(), "leader": c.leads(r.Context())})
}
