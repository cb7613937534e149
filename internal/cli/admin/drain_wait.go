package admin

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/cli/work"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

// maxClockSkew is how far this machine's clock may lag behind the master's.
const maxClockSkew = time.Minute

// A drainWatch remembers the budgets that held a drain up. The master forgets them at the deadline.
type drainWatch struct {
	slave     offer.SlaveID
	deadline  time.Duration
	requested time.Time
	removes   bool // the drain is to mark the slave gone

	began    time.Time    // by the master's clock
	lastHeld client.Slave // the last view with holds
	released time.Time    // when they were first seen gone
}

func (w *drainWatch) observe(s client.Slave) {
	switch {
	case len(s.DrainHolds) > 0:
		if w.began.IsZero() {
			w.began = s.DrainDeadline.Add(-w.deadline)
		}
		w.lastHeld = s
		w.released = time.Time{}
	case w.released.IsZero():
		w.released = time.Now()
	}
}

// overdue reports whether the holds lasted until the deadline.
func (w *drainWatch) overdue() bool {
	held := w.deadline > 0 && len(w.lastHeld.DrainHolds) > 0
	elapsed := w.released.Sub(w.requested) >= w.deadline
	postponed := w.lastHeld.DrainDeadline.Sub(w.released) > maxClockSkew // a new leader counts anew
	return held && elapsed && !postponed
}

// checkDeadline warns if the deadline has overruled budgets, and fails if that has caused an outage.
func (w *drainWatch) checkDeadline(cmd *cobra.Command, c *client.Client) error {
	if !w.overdue() {
		return nil
	}
	holds := w.lastHeld.DrainHolds
	cmdutil.PrintNotice(cmd.ErrOrStderr(), "the deadline passed while waiting for replacements of %s, so the remaining tasks were killed", describeHolds(holds))

	outages := work.OverdueDrain{Slave: w.slave, Began: w.began, Holds: holds}.Outages(cmd, c)
	if len(outages) == 0 {
		return nil
	}
	shown := outages[:min(len(outages), cmdutil.MaxProblemsShown)]
	return fmt.Errorf("slave %s is drained, but %s; before you drain another slave, check with meros status", w.slave, strings.Join(shown, "; "))
}

// checkRemoved fails if the masters have kept a drained slave that was to be marked gone.
func (w *drainWatch) checkRemoved(s client.Slave) error {
	if !w.removes || s.State == "gone" {
		return nil
	}
	return fmt.Errorf("slave %s is drained, but was not removed, because it has persistent volumes; "+
		"move those that you need with meros volumes move VOLUME SLAVE, and then run meros gone %[1]s", w.slave)
}

// wait prints the progress of the drain until the slave is empty.
func (w *drainWatch) wait(cmd *cobra.Command, c *client.Client) error {
	ctx, id := cmd.Context(), w.slave
	p := cmdutil.NewProgress(cmd.ErrOrStderr())
	answered := time.Now()
	for pause := 50 * time.Millisecond; ; pause = min(pause*3/2, time.Second) {
		s, err := c.FindSlave(ctx, string(id))
		switch {
		case ctx.Err() != nil:
		case errors.Is(err, client.ErrNotFound) || err != nil && time.Since(answered) > cmdutil.OutageLimit:
			return fmt.Errorf("cannot follow the drain of slave %s: %w", id, err)
		case err != nil:
		case s.Drained || s.State == "gone":
			p.Say(string(id), "drain", "drained")
			w.observe(client.Slave{})
			return errors.Join(w.checkDeadline(cmd, c), w.checkRemoved(s))
		case !s.Draining:
			return fmt.Errorf("slave %s was reactivated before it was empty", id)
		default:
			answered = time.Now()
			w.observe(s)
			p.Say(string(id), "drain", describeDrain(s))
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return fmt.Errorf("%w; the drain continues, and meros slaves shows it", context.Cause(ctx))
		}
	}
}

func describeDrain(s client.Slave) string {
	if s.State != "connected" {
		return "waiting for the slave, which is " + s.State
	}
	text := fmt.Sprintf("%d tasks left", s.Tasks)
	if s.Tasks == 1 {
		text = "1 task left"
	}
	if s.DrainDeadline.IsZero() {
		return text
	}
	if len(s.DrainHolds) == 0 {
		return fmt.Sprintf("%s; waiting until %s at most for tasks to finish", text, s.DrainDeadline.Local().Format(time.TimeOnly))
	}
	return fmt.Sprintf("%s; waiting until %s at most for replacements of %s", text, s.DrainDeadline.Local().Format(time.TimeOnly), describeHolds(s.DrainHolds))
}

func describeHolds(holds []client.DrainHold) string {
	var texts []string
	for _, h := range holds[:min(len(holds), cmdutil.MaxProblemsShown)] {
		texts = append(texts, fmt.Sprintf("%s (%d available, minimum %d)", h.Budget, h.Available, h.MinRunning))
	}
	return strings.Join(texts, ", ")
}
