// Package launcherdriver gives Marathon and the controller the calls of a launcher.Launcher that
// only they need.
package launcherdriver

import (
	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/hidden"
	"github.com/meros-project/meros/offer"
)

// A Driver steps the placement core of a launcher that has no Config.Store. Its methods are safe for
// concurrent use, and copy their arguments.
type Driver interface {
	// KillAndRelease kills a task without waiting for a silent slave; see launchercore.Killed.
	KillAndRelease(id string) error
	// Discount makes the constraints with these operators ignore a task; see launchercore.Discounted.
	Discount(task offer.TaskID, operators []core.Operator) error
	// Regroup tells GROUP_BY how many values of each field a set is to use; see launchercore.Regrouped.
	Regroup(set string, groups map[string]int) error
	// WipeIfEmpty is Launcher.Wipe, but spares all of the task's volumes if any holds data.
	WipeIfEmpty(task offer.TaskID, role string) error
	// KeepHome changes a task's launchercore.Saved.KeepHome.
	KeepHome(task offer.TaskID, keep bool) error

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

// Of returns the driver of a *launcher.Launcher.
func Of(launcher hidden.Owner) Driver { return hidden.Get(launcher).(Driver) }
