// Package hold describes the hold of a cluster that was restored from a backup, or copied from one.
//
// The restored state is older than what the slaves run, so the cluster starts and ends no work until
// it is resumed. [Report] says what a resume would do, and [Resumption] asks for one. Both
// master.Master and client.Client have the methods Hold and Resume:
//
//	report, err := c.Hold(ctx)
//	if err == nil && report.OnHold && report.MissingCount == 0 {
//		err = c.Resume(ctx, hold.Resumption{}) // refused if it might end work, or its effect is unknown
//	}
package hold

import (
	"time"

	"github.com/meros-project/meros/offer"
)

// MaxEntries is the length at which each list of a Report is cut.
const MaxEntries = 1000

// A Report is the leader's view of the hold. A new leader's lists fill as slaves and frameworks return.
type Report struct {
	// OnHold is false once the whole cluster is resumed. All other fields are then empty.
	OnHold bool `json:"on_hold"`
	// Copy says that the cluster is a copy, whose queues have the work of its original.
	Copy bool `json:"copy,omitempty"`
	// Saved is when the backup was taken, and Since when it was restored.
	Saved time.Time `json:"saved,omitzero"`
	Since time.Time `json:"since,omitzero"`
	// ResumesAt is when master.Config.ResumeAfter ends the hold. It is zero if only an operator does.
	ResumesAt time.Time `json:"resumes_at,omitzero"`

	// Missing are the slaves that are not connected, with those that only the place's newest backup
	// knows. They may have newer data than the others, and so may slaves that joined after that backup.
	Missing      []Slave `json:"missing_slaves,omitempty"`
	MissingCount int     `json:"missing_count"`
	// Settling says that Endings and the frameworks' Ends may still grow. It lasts for 15 s after the
	// restore, and for 10 s after the return of a slave or a held framework, if that framework has
	// tasks or has yet to announce its work.
	Settling bool `json:"settling,omitempty"`
	// Frameworks are those that are not resumed yet.
	Frameworks []Framework `json:"frameworks,omitempty"`
	// Endings are the tasks and executors that the master ends at the resume.
	Endings     []Ending `json:"endings,omitempty"`
	EndingCount int      `json:"ending_count"`
}

// A Slave is one that is missing.
type Slave struct {
	ID       offer.SlaveID `json:"id"`
	Hostname string        `json:"hostname"`
	// HadVolumes says that it had persistent volumes when a leader last saw it.
	HadVolumes bool `json:"had_volumes,omitempty"`
}

// A Framework is one that is on hold.
type Framework struct {
	ID        offer.FrameworkID `json:"id"`
	Name      string            `json:"name"`
	Connected bool              `json:"connected"`
	// Unreported says that it is not connected or has announced nothing, so nobody knows what it will
	// start and end.
	Unreported bool `json:"unreported,omitempty"`
	// Demands counts its demands that wait at the master.
	Demands int `json:"demands,omitempty"`
	// Starts and Ends are what it announces for the resume, as sentences. The launcher, Marathon,
	// Chronos and controllers announce their work; other schedulers call Session.AnnounceResume.
	Starts []string `json:"starts,omitempty"`
	Ends   []string `json:"ends,omitempty"`
}

// An Ending is a task, or else an executor, that the master will end.
type Ending struct {
	Framework offer.FrameworkID `json:"framework"`
	Task      offer.TaskID      `json:"task,omitempty"`
	Executor  offer.ExecutorID  `json:"executor,omitempty"`
	Slave     offer.SlaveID     `json:"slave"`
	// Cause says why, as a clause.
	Cause string `json:"cause"`
}

// A Resumption says what to resume. The zero value is the whole cluster, unless that might end work.
type Resumption struct {
	// Framework resumes only that framework. Drains, preemption, pools, pruning and the collection of
	// files wait for the whole cluster.
	Framework offer.FrameworkID
	// Confirmed accepts that work ends: the Report's Endings, and its frameworks' Ends. Without it such
	// a resume is refused with offer.ReasonConditionFailed. So is a resume whose effect is unknown,
	// because of Missing, Settling or Unreported.
	Confirmed bool
}
