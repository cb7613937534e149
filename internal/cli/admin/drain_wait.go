package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

// replacementAllowance is how long a framework may take to place a replacement after a task was
// killed, and the leader to report that.
const replacementAllowance = 3 * time.Second

// A drainWatch follows a drain to its end.
type drainWatch struct {
	slave          offer.SlaveID
	ignoresBudgets bool
	removes        bool // the drain is to mark the slave gone
}

// awaitsReplacement reports whether an overruled budget may yet turn out to be an outage.
func (w *drainWatch) awaitsReplacement(s client.Slave) bool {
	mayMove := func(b client.OverruledBudget) bool { return !b.HasVolumes }
	return !w.ignoresBudgets && slices.ContainsFunc(s.DrainOverruled, mayMove) && len(describeOutages(s)) == 0
}

// checkDeadline warns if the deadline has overruled budgets, and fails if that has caused an outage.
func (w *drainWatch) checkDeadline(cmd *cobra.Command, s client.Slave) error {
	if w.ignoresBudgets || len(s.DrainOverruled) == 0 {
		return nil
	}
	var holds []client.DrainHold
	for _, b := range s.DrainOverruled {
		holds = append(holds, client.DrainHold{Budget: b.Budget, Available: b.Available, MinRunning: b.MinRunning})
	}
	cmdutil.PrintNotice(cmd.ErrOrStderr(), "the deadline passed while waiting for replacements of %s, so the remaining tasks were killed", describeHolds(holds))

	outages := describeOutages(s)
	if len(outages) == 0 {
		return nil
	}
	shown := outages[:min(len(outages), cmdutil.MaxProblemsShown)]
	return fmt.Errorf("slave %s is drained, but %s; before you drain another slave, check with meros status", w.slave, strings.Join(shown, "; "))
}

// describeOutages leaves out the services that have volumes or merely wait for a place, because they
// may need the drained slave back.
func describeOutages(s client.Slave) (outages []string) {
	for _, b := range s.DrainOverruled {
		shortage := fmt.Sprintf("%s has %d available (minimum %d)", b.Budget, b.Available, b.MinRunning)
		switch {
		case b.HasVolumes:
		case b.Failed != "":
			outages = append(outages, fmt.Sprintf("%s, and a replacement failed (task %s)", shortage, b.Failed))
		case b.Starting:
			outages = append(outages, shortage+" until a replacement is ready")
		}
	}
	return outages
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
	busy := time.Now() // when the slave was last seen draining
	for pause := 50 * time.Millisecond; ; pause = min(pause*3/2, time.Second) {
		s, err := c.FindSlave(ctx, string(id))
		switch {
		case ctx.Err() != nil:
		case errors.Is(err, client.ErrNotFound) || err != nil && time.Since(busy) > cmdutil.OutageLimit:
			return fmt.Errorf("cannot follow the drain of slave %s: %w", id, err)
		case err != nil:
		case s.Drained || s.State == "gone":
			p.Say(string(id), "drain", "drained")
			if !w.awaitsReplacement(s) || time.Since(busy) > replacementAllowance {
				return errors.Join(w.checkDeadline(cmd, s), w.checkRemoved(s))
			}
		case !s.Draining:
			return fmt.Errorf("slave %s was reactivated before it was empty", id)
		default:
			busy = time.Now()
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
