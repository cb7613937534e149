package launcher

import (
	"time"

	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/launcher/internal/queue"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/offer"
)

// stateMachine is a *launchercore.Core. The interface keeps the core's types, and the cost of
// compiling them, out of the packages that import this one.
type stateMachine interface {
	Step(now time.Time, ev launchercore.Event, out []launchercore.Effect) []launchercore.Effect
	Deadline() time.Time
	Live(id offer.TaskID) bool
	Waiting(limit int) []core.Waiting
	Explain(task offer.TaskID) (w core.Waiting, waits bool)
	Considered(name string) (launchercore.Considered, bool)
	Avoided() []core.Avoided
	Killing(id string) bool
}

// queueStateMachine is a *queue.Queue.
type queueStateMachine interface {
	Step(now time.Time, ev queue.Event, out []queue.Effect) []queue.Effect
	Deadline() time.Time
	TakesOutcomes(now time.Time) bool
	GivenUp() (refs []launchercore.Ref)
	Stats(now time.Time) queue.Stats
	Why(id string) (why string, state job.State)
	WhyOrTask(id string) (why string, task offer.TaskID)
}
