package supervisor

import (
	"context"
	"os"

	"github.com/meros-project/meros/isolation"
)

// Try runs one container under other isolators than the Runner's, and returns its last event, which
// the Runner's receiver does not get. It must be called after Open. If ctx ends first, the next Open
// removes what is left of the container.
func (r *Runner) Try(ctx context.Context, spec *isolation.Spec, isolators isolation.Chain) (isolation.Event, error) {
	trial := New(Config{Dir: r.cfg.Dir, Memory: r.cfg.Memory, Isolation: isolators, Logger: r.cfg.Logger})
	defer trial.nursery.close()
	trial.ctx, trial.cancel = context.WithCancel(ctx)
	defer trial.cancel()
	var last isolation.Event
	trial.events = func(ev isolation.Event) { last = ev }
	c, _ := trial.add(spec.Container, trial.newDir(spec))
	c.start(spec, false)
	if err := ctx.Err(); err != nil {
		return isolation.Event{}, err
	}
	_ = os.RemoveAll(c.dir)
	return last, nil
}
