package task

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
)

// A Schedule says when a periodic function is called. Exactly one of Every and Cron is set.
type Schedule struct {
	// Name identifies the schedule, and begins the IDs of its calls. Defaults to the function's name.
	Name  string
	Every time.Duration
	// Cron is an expression such as "30 2 * * *", in the time zone Zone, which defaults to UTC.
	Cron, Zone string
	// Overlap says what happens if a call is due before the last one has ended. By default both run.
	Overlap job.Overlap
}

func (s Schedule) periodic(t launcher.Task) job.Periodic {
	return job.Periodic{Name: s.Name, Every: s.Every, Cron: s.Cron, Zone: s.Zone, Overlap: s.Overlap, Task: t}
}

// Schedule returns an entry for launcher.Config.Schedules, by which the launcher calls f with this input,
// once for each time, also across failovers. It fails for a bad input or bad options; launcher.New checks
// the rest. The call may have up to 64 KiB, in which the input counts 4 bytes for every 3.
func (f *Function[In, Out]) Schedule(s Schedule, in In) (job.Periodic, error) {
	t, err := f.Task(cmp.Or(s.Name, f.def.name), in)
	if err != nil {
		return job.Periodic{}, err
	}
	return s.periodic(t), nil
}

// Periodic stores a schedule that is made at run time, such as one for each customer. It stays until
// Launcher.DeletePeriodic, also if the call of Periodic is removed from the program. It replaces the
// schedule of the same name, and changes nothing if that is equal. A second, different schedule without
// a Name is refused with launcher.ErrIDReused if l has stored the first. Giving a Name to one that had
// none renames it; see Launcher.SetPeriodic.
func (f *Function[In, Out]) Periodic(ctx context.Context, l *launcher.Launcher, s Schedule, in In) error {
	name := cmp.Or(s.Name, f.def.name)
	t, err := f.storedTask(ctx, l, name, in)
	if err != nil {
		return err
	}
	if err := l.SetPeriodic(ctx, s.periodic(t)); err != nil {
		return fmt.Errorf("task: schedule %q of %s: %w", name, f.def.name, err)
	}
	return nil
}
