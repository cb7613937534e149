package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

// waitDrained prints the progress of a drain until the slave is empty.
func waitDrained(ctx context.Context, c *client.Client, id offer.SlaveID, out io.Writer) error {
	p := cmdutil.NewProgress(out)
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
			return nil
		case !s.Draining:
			return fmt.Errorf("slave %s was reactivated before it was empty", id)
		default:
			answered = time.Now()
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
	var holds []string
	for _, h := range s.DrainHolds[:min(len(s.DrainHolds), cmdutil.MaxProblemsShown)] {
		holds = append(holds, fmt.Sprintf("%s (%d available, minimum %d)", h.Budget, h.Available, h.MinRunning))
	}
	return fmt.Sprintf("%s; waiting until %s at most for replacements of %s", text, s.DrainDeadline.Local().Format(time.TimeOnly), strings.Join(holds, ", "))
}
