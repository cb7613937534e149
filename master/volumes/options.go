package volumes

import (
	"time"

	"github.com/meros-project/meros/offer"
)

// Options adjust one call. The zero value is the safest. A call ignores the fields that name only
// other calls. Both callbacks run on the caller's goroutine, and may use the Client.
type Options struct {
	// Confirm runs after the checks and before any hold. If it returns an error, the call changes
	// nothing and returns that error, which makes a dry run.
	Confirm func(Step) error
	// Progress runs at the start of each phase, and every 2 s during a copy. While it blocks, the work
	// pauses, but the hold is still renewed.
	Progress func(Progress)

	// On is the volume's slave. It is needed only if several slaves have a volume with the ID.
	On offer.SlaveID
	// To is the slave on which Restore or Recover creates a volume whose own slave is gone. Without
	// it, Restore takes any slave that fits, and Recover the entry's.
	To offer.SlaveID
	// Stop makes Save stop the instance meanwhile. It makes Move stop the instance before it looks
	// for room, for an app whose own constraints keep the new volumes from being placed.
	Stop bool
	// NumericOwner makes Restore, Recover and Move keep the numbers of the files' owners and ignore
	// their names. Move does so by itself for the files of a numeric user.
	NumericOwner bool
	// EndWait makes Delete destroy nothing, and only end an object's wait for the volume's data.
	EndWait bool

	// AllowInUse lets Save copy the files of a running task, which may not fit together.
	AllowInUse bool
	// AllowReclaimable accepts a named slave that is ephemeral, or that its provider may take back.
	AllowReclaimable bool
	// AllowAttributeLoss accepts a slave that drops extended attributes.
	AllowAttributeLoss bool
	// AllowUnheld lets a call go on without a hold, as when the volume's framework is disconnected.
	// The framework does not learn of the change. A volume that a task has still cannot change.
	AllowUnheld bool
}

// A Step is what a call is about to do.
type Step struct {
	// Volume is the volume that the call names. It is zero if Save names an entry of the trash.
	Volume Volume
	// Loses lists the volumes whose present data are replaced or destroyed. It is empty for Save,
	// for Move, and with Options.EndWait.
	Loses []Volume
	// KeptFor is the longest time for which the trash will keep those data. If it may not keep
	// them, NotKept says why. Both are zero if there are no data to lose.
	KeptFor time.Duration
	NotKept error
}

// A Phase is a part of a call that may take long.
type Phase string

// The phases of a call.
const (
	Checking Phase = "checking" // the archive, before anything is stopped
	Waiting  Phase = "waiting"  // for room on the new slave
	Stopping Phase = "stopping" // the instance
	Copying  Phase = "copying"
)

// Progress says how far a call is.
type Progress struct {
	Phase Phase
	Path  string // of the volume that is checked or copied
	Bytes int64  // of its archive so far
	Total int64  // an estimate that Bytes may exceed; -1 if there is none
	Why   string // the reason for Waiting
}

// A Result says what a call has done. With an error, it says how far the call got.
type Result struct {
	// ID, Slave and Hostname say where the data are now, or where they may be if the outcome is
	// unknown. A volume on another slave has a new ID.
	ID       string
	Slave    offer.SlaveID
	Hostname string
	// Bytes is the size of the archives that were copied.
	Bytes int64
	// Replaced is the trash entry with the content that Restore or Recover has replaced, if any.
	Replaced string
	// Awaited has the IDs of the other lost volumes for which an app's instance still waits.
	Awaited []string
	// Warnings say, for example, what an archive lacks.
	Warnings []string
}
