package chronos

import (
	"cmp"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/chronos/internal/chronoscore"
	"github.com/meros-project/meros/offer"
)

// A Histogram summarizes the durations, in seconds, of the successful runs in a job's history.
type Histogram struct {
	P75    float64 `json:"75thPercentile"`
	P95    float64 `json:"95thPercentile"`
	P98    float64 `json:"98thPercentile"`
	P99    float64 `json:"99thPercentile"`
	Median float64 `json:"median"`
	Mean   float64 `json:"mean"`
	Count  int     `json:"count"`
}

func histogram(rows []Row) (h Histogram) {
	var took []float64
	for _, r := range rows {
		if r.Status == "SUCCESS" && !r.Start.IsZero() {
			took = append(took, max(r.End.Sub(r.Start).Seconds(), 0))
		}
	}
	if h.Count = len(took); h.Count == 0 {
		return h
	}
	slices.Sort(took)
	at := func(share float64) float64 { return took[int(math.Ceil(share*float64(len(took))))-1] }
	for _, t := range took {
		h.Mean += t / float64(len(took))
	}
	h.P75, h.P95, h.P98, h.P99, h.Median = at(0.75), at(0.95), at(0.98), at(0.99), at(0.5)
	return h
}

func (c *Chronos) history(r *http.Request, name string) (rows []Row, err error) {
	err = c.wait(r, func(done func(error)) {
		c.History(name, func(list []Row, err error) {
			rows = list
			done(err)
		})
	})
	return rows, err
}

func (c *Chronos) serveStat(w http.ResponseWriter, r *http.Request) error {
	name := r.PathValue("name")
	c.mu.Lock()
	v, known := c.core.Job(name)
	c.mu.Unlock()
	if !known {
		return &Error{Status: http.StatusNotFound, Field: "name", Message: fmt.Sprintf("%.80q: there is no such job", name)}
	}
	rows, err := c.history(r, name)
	if err != nil {
		return err
	}
	h := histogram(rows)
	rows = append(rows, runningRows(&v)...)
	list := make([]map[string]any, len(rows))
	for i := range rows {
		list[i] = rows[i].show(name)
	}
	stat := map[string]any{"histogram": h, "taskStatHistory": list}
	if why := c.whyWaiting(name); why != "" {
		stat["waiting"] = why
	}
	return answer(w, stat)
}

// whyWaiting says why the first of a job's runs that waits for a slave has none. It is empty if no
// run waits for one.
func (c *Chronos) whyWaiting(name string) string {
	c.mu.Lock()
	l, runs := c.launcher, c.core.Unfinished(name)
	c.mu.Unlock()
	if l == nil {
		return ""
	}
	for i := range runs {
		if w, waits := l.Explain(offer.TaskID(chronoscore.TaskID(runs[i].Due, runs[i].Attempt, name))); waits {
			return w.Why
		}
	}
	return ""
}

// show is a row as the interface has it, and with what it has not.
func (r *Row) show(job string) map[string]any {
	clock := func(t time.Time) string {
		if t.IsZero() {
			return "N/A"
		}
		return t.UTC().Format("01/02/06 15:04:05")
	}
	status := map[string]string{string(chronoscore.Failure): "Fail"}[r.Status]
	if status == "" { // Success, Running, and those that the original does not have: Lost, Killed, Missed
		status = r.Status[:1] + strings.ToLower(r.Status[1:])
	}
	took := "N/A"
	if !r.Start.IsZero() && !r.End.IsZero() {
		took = r.End.Sub(r.Start).Round(time.Millisecond).String()
	}
	return map[string]any{"taskId": r.TaskID, "jobName": job, "slaveId": r.Slave, "startTime": clock(r.Start), "endTime": clock(r.End), "duration": took,
		"status": status, "numElementsProcessed": r.Elements, "target": r.Target.UTC().Format(time.RFC3339Nano), "attempt": r.Attempt, "runToken": r.Token,
		"reason": r.Reason, "exitCode": r.ExitCode}
}

// serveStats has one figure of every job, the highest first. It reads the history job by job, so that it needs little memory.
func (c *Chronos) serveStats(w http.ResponseWriter, r *http.Request) error {
	kind := r.PathValue("kind")
	figure := map[string]func(h Histogram) float64{
		"99thPercentile": func(h Histogram) float64 { return h.P99 }, "98thPercentile": func(h Histogram) float64 { return h.P98 },
		"95thPercentile": func(h Histogram) float64 { return h.P95 }, "75thPercentile": func(h Histogram) float64 { return h.P75 },
		"median": func(h Histogram) float64 { return h.Median }, "mean": func(h Histogram) float64 { return h.Mean }}[kind]
	if figure == nil {
		return &Error{Status: http.StatusNotFound, Field: "stats", Message: fmt.Sprintf("%.40q: must be 99thPercentile, 98thPercentile, 95thPercentile, 75thPercentile, median or mean", kind)}
	}
	type line struct {
		Job  string  `json:"jobNameLabel"`
		Time float64 `json:"time"`
	}
	list := []line{}
	for _, v := range c.views() {
		if v.State.Rows == 0 || !c.sees(r, v.Job.Name) {
			continue
		}
		rows, err := c.history(r, v.Job.Name)
		if err != nil {
			return err
		}
		if h := histogram(rows); h.Count > 0 {
			list = append(list, line{v.Job.Name, figure(h)})
		}
	}
	slices.SortStableFunc(list, func(a, b line) int { return cmp.Compare(b.Time, a.Time) })
	return answer(w, list)
}
