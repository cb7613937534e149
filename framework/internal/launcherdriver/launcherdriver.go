// Package launcherdriver gives Marathon and the controller the calls of a launcher.Launcher that
// only they need.
package launcherdriver

import "github.com/meros-project/meros/framework/internal/launchercore"

// A Driver steps the placement core of a launcher that has no Config.Store. Its methods are safe for
// concurrent use, and copy their arguments.
type Driver interface {
	// Ask steps the core with a request, such as launchercore.Discounted, and returns its refusal.
	Ask(request launchercore.Event) error

	// Continue gives a framework that persists every outcome the guarantees of a launcher with a store.
	// Call it at the start of Config.Load's work, and then Restore for each task that has not ended.
	//
	//   - Outcomes carry Progress.
	//   - A launch that was lost in a failover is repeated, and is no loss.
	//   - A task ends with its slave's own status, which has the result.
	//   - After a snapshot was restored, nothing is launched until the slaves have had 15 s to report.
	//     Attempts that are newer than the saved ones are then adopted. If the cluster is on hold, the
	//     15 s begin at the resume.
	//
	// Epoch is the Session.LeaderEpoch that the framework stored with its last outcomes; zero if none.
	Continue(epoch uint64) error
	// Restore submits a task or a whole group, and continues its attempts, counts and retry delay.
	Restore(s launchercore.Saved) error

	// Considered returns what was offered to a set, or to a task without one, and why it was not used.
	// It counts no rejections while the master plans for the set, which then gets no plain offers.
	Considered(set string) launchercore.Considered
}

// A Slot is embedded in a Launcher, which thereby exports nothing more.
type Slot struct{ driver Driver }

func (s *Slot) slot() *Slot { return s }

type launcher interface{ slot() *Slot }

// Bind gives a new launcher its driver.
func Bind(l launcher, d Driver) { l.slot().driver = d }

// Of returns a launcher's driver.
func Of(l launcher) Driver { return l.slot().driver }
