//go:build linux

package multihost

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/testutil/cronjudge"
)

// finish lets the cron work in peace for a while, and judges it.
func (c *crontab) finish(ctx context.Context) (*cronjudge.Report, error) {
	c.stop()
	<-c.done
	retry.Sleep(ctx, cronEnd)
	c.collect(ctx)
	h := &c.history
	h.Until = c.now()
	var err error
	if h.Paces, err = c.pace.finish(); err != nil {
		return nil, err
	}
	notes, err := os.ReadFile(c.l.path("journal", "cron"))
	if err != nil {
		return nil, err
	}
	if h.Runs, err = cronRuns(string(notes), c.begun, h.Until); err != nil {
		return nil, err
	}
	endAtDeletion(h)
	for _, key := range slices.Sorted(maps.Keys(c.rows)) {
		h.Rows = append(h.Rows, c.rows[key])
	}
	for _, key := range slices.Sorted(maps.Keys(c.missed)) {
		h.Missed = append(h.Missed, c.missed[key])
	}
	// A start passes through an instance of the cron, the master that leads and another one, the slave, and the task's supervisor. The latest of all says
	// more about the machine than about the cron.
	r := cronjudge.Judge(h, cronjudge.Limits{Noted: 5 * time.Second, Clocks: 5 * time.Millisecond, Hops: 5, LateMax: time.Minute,
		Notice: 50 * time.Second})
	for _, v := range r.Verdicts {
		c.l.blame("cron: " + v.String())
	}
	if c.l.cfg.Time >= 5*time.Minute && r.Targets < cronTargets {
		c.l.blame(fmt.Sprintf("cron: there were only %d targets, not %d", r.Targets, cronTargets))
	}
	if len(r.Verdicts) > 0 && c.l.cfg.Keep != "" {
		if err := os.MkdirAll(c.l.cfg.Keep, 0o755); err != nil {
			return nil, err
		}
		return r, os.WriteFile(filepath.Join(c.l.cfg.Keep, "cron.history"), []byte(h.String()), 0o600)
	}
	return r, nil
}

// collect reads what the cron tells of all jobs that were not deleted. It keeps no more than its last rows, and so they are read now and then.
func (c *crontab) collect(ctx context.Context) {
	c.mu.Lock()
	deleted := map[string]bool{}
	known := map[string]bool{}
	for _, o := range c.history.Ops {
		deleted[o.Job] = deleted[o.Job] || o.Kind == cronjudge.Delete
		known[o.Job] = true
	}
	c.mu.Unlock()
	for _, job := range slices.Sorted(maps.Keys(known)) {
		if deleted[job] {
			continue
		}
		for _, f := range names("f", frameworks) {
			status, answer, err := c.call(ctx, f, http.MethodGet, "job/stat/"+job, nil)
			if err != nil || status != http.StatusOK {
				continue
			}
			if err := c.tell(job, answer); err != nil {
				c.l.blame(fmt.Sprintf("the cron tells of %s what cannot be read: %v", job, err))
			}
			break
		}
	}
}

// tell takes a job's history over.
func (c *crontab) tell(job string, answer []byte) error {
	var told struct {
		History []struct {
			Target   time.Time `json:"target"`
			Attempt  int       `json:"attempt"`
			Token    uint64    `json:"runToken"`
			Status   string    `json:"status"`
			Reason   string    `json:"reason"`
			ExitCode *int      `json:"exitCode"`
		} `json:"taskStatHistory"`
	}
	if err := json.Unmarshal(answer, &told); err != nil {
		return err
	}
	for _, r := range told.History {
		row := cronjudge.Row{Job: job, Target: r.Target.Sub(c.begun), Attempt: r.Attempt, Outcome: cronjudge.Exited}
		key := fmt.Sprintf("%s %d %d %d", job, r.Target.UnixMilli(), r.Attempt, r.Token)
		switch {
		case r.Status == "Running":
			continue
		case r.Status == "Missed":
			c.missed[key] = cronjudge.Missed{Job: job, Target: row.Target, Why: r.Reason}
			continue
		case r.Status == "Lost":
			row.Outcome = cronjudge.Lost
		case r.ExitCode != nil:
			row.Exit = *r.ExitCode
		case r.Status != "Success":
			row.Exit = -1
		}
		c.rows[key] = row
	}
	return nil
}

// cronRuns reads what the runs have noted. One that has not noted its end was killed, or runs yet if it is young.
func cronRuns(notes string, begun time.Time, until time.Duration) ([]cronjudge.Run, error) {
	var runs []cronjudge.Run
	at := map[string]int{}
	for line := range strings.Lines(notes) {
		f := strings.Fields(line)
		if len(f) != 8 {
			return nil, fmt.Errorf("cron: a run notes %q", line)
		}
		due, err1 := strconv.ParseInt(f[2], 10, 64)
		attempt, err2 := strconv.Atoi(f[3])
		token, err3 := strconv.ParseUint(f[4], 10, 64)
		seconds, err4 := strconv.ParseFloat(f[6], 64)
		exit, err5 := strconv.Atoi(f[7])
		if err := errors.Join(err1, err2, err3, err4, err5); err != nil {
			return nil, fmt.Errorf("cron: a run notes %q: %w", line, err)
		}
		when, run := time.UnixMicro(int64(seconds*1e6)).Sub(begun), strings.Join(f[1:6], " ")
		if f[0] == "end" {
			i, known := at[run]
			if !known {
				return nil, fmt.Errorf("cron: a run has ended that has not begun: %q", line)
			}
			runs[i].Ended, runs[i].Exit = when, exit
			continue
		}
		at[run] = len(runs)
		r := cronjudge.Run{Job: f[1], Target: time.UnixMilli(due).Sub(begun), Attempt: attempt, Token: token, Slave: f[5], Began: when, Ended: when, Exit: exit}
		if until-when < 5*time.Second {
			r.Ended, r.Exit = cronjudge.Never, 0
		}
		runs = append(runs, r)
	}
	return runs, nil
}

// endAtDeletion dates the end of a run whose job was deleted while it ran. A killed run notes no
// end, so it would seem to have been killed before the client asked for that.
func endAtDeletion(h *cronjudge.History) {
	const longestRun = 2 * time.Second // it sleeps for less than one
	for i, r := range h.Runs {
		for _, o := range h.Ops {
			if r.Exit < 0 && o.Kind == cronjudge.Delete && !o.Refused && o.Job == r.Job && o.Call > r.Ended && o.Call < r.Began+longestRun {
				h.Runs[i].Ended = o.Call
			}
		}
	}
}
