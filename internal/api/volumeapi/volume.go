package volumeapi

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/internal/api/wording"
	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A State says what a volume is used for. Package volumes describes the values of this type and
// the next.
type State string

const (
	InUse       State = "in-use"
	Idle        State = "idle"
	Held        State = "held"
	Filling     State = "filling"
	Deleting    State = "deleting"
	Unreachable State = "unreachable"
	Lost        State = "lost"
	Orphaned    State = "orphaned"
	Unknown     State = "unknown"
)

// WhileUnreachable returns the state of such a volume while its slave is unreachable.
func (s State) WhileUnreachable() State {
	if s == InUse || s == Idle {
		return Unreachable
	}
	return s
}

// A Standing compares a volume with other copies of its data.
type Standing string

const (
	Conflict   Standing = "conflict"
	Outdated   Standing = "outdated"
	Unfinished Standing = "unfinished"
)

// Values of client.Slave.State.
const (
	SlaveConnected   = "connected"
	SlaveUnreachable = "unreachable"
	SlaveGone        = "gone"
)

// A Volume is a persistent volume, as the masters, its framework and its slave describe it. Its JSON
// is the command's output.
type Volume struct {
	ID       string          `json:"id"`
	Owner    string          `json:"owner,omitempty"` // an app, or the task that uses it
	Role     string          `json:"role"`
	Path     string          `json:"path"`
	Slave    offer.SlaveID   `json:"slave_id"`
	Hostname string          `json:"hostname"`
	Size     resource.Scalar `json:"size_mib"`
	Bytes    *int64          `json:"used_bytes,omitempty"`
	State    State           `json:"state"`

	Lineage    string   `json:"lineage,omitempty"`
	Generation int      `json:"generation,omitempty"` // zero if it is unknown
	Standing   Standing `json:"standing,omitempty"`

	Host       client.Slave         `json:"-"`
	Disk       resource.Resources   `json:"-"` // the volume, unless the masters do not know it
	SlaveTotal resource.Resources   `json:"-"`
	Set        *marathonapi.Volumes `json:"-"` // nil unless Marathon has it
	Number     int                  `json:"-"` // among the volumes of its instance
	Controller Sender               `json:"-"` // nil unless it is a controller's

	running bool // its controller has a running task on it
}

func (v *Volume) String() string {
	if v.Owner == "" {
		return fmt.Sprintf("volume %s (%v MiB on %s)", v.ID, v.Size, v.Hostname)
	}
	return fmt.Sprintf("volume %s of %s (%v MiB on %s)", v.ID, v.OwnerName(), v.Size, cmp.Or(v.Hostname, "no slave"))
}

// Transient reports whether Marathon is still creating the volume, or already destroying it.
func (v *Volume) Transient() bool { return v.State == Deleting || v.State == Filling }

// CheckSettled refuses a transient volume.
func (v *Volume) CheckSettled() error {
	if v.Transient() {
		return fmt.Errorf("%v is %s: Marathon takes care of it", v, v.State)
	}
	return nil
}

// Object returns KIND/NAME of the object whose data the volume holds, or "".
func (v *Volume) Object() string {
	kind, name, _, ofObject := kindapi.ParseTaskID(offer.TaskID(v.Task()))
	if !ofObject || v.State == Orphaned {
		return ""
	}
	return kind + "/" + name
}

// OwnerName prefers an object's name to the ID of its task.
func (v *Volume) OwnerName() string { return cmp.Or(v.Object(), v.Owner) }

// NeedsTarget reports whether the volume exists on no slave, so that its data need a new one.
func (v *Volume) NeedsTarget() bool {
	return v.Host.State == SlaveGone || v.State == Lost && v.Disk.Empty()
}

// VolumeID returns the ID of an instance's nth volume.
func VolumeID(instance string, n int) string { return fmt.Sprint(instance, ".", n) }

// AwaitedByObject reports whether the volume exists, but its controller starts no task on it before
// it has its data.
func (v *Volume) AwaitedByObject() bool {
	return v.Controller != nil && v.State == Lost && !v.Disk.Empty()
}

func (v *Volume) SizeInBytes() int64 { return int64(v.Size.Float() * (1 << 20)) }

// Task returns the ID of the task that the volume was made for.
func (v *Volume) Task() string { return v.ID[:max(strings.LastIndexByte(v.ID, '.'), 0)] }

// Label returns the value of a label of the volume's reservation, or "".
func (v *Volume) Label(key string) string {
	for _, disk := range v.Disk {
		for _, r := range disk.Reservations {
			for _, l := range r.Labels {
				if l.Key == key {
					return l.Value
				}
			}
		}
	}
	return ""
}

// OwnerOfVolume returns the app or the object that a volume's ID names, or "".
func OwnerOfVolume(id string) string {
	if kind, name, _, ofObject := kindapi.ParseTaskID(offer.TaskID(id)); ofObject {
		return kind + "/" + name
	}
	return frameworknames.AppOfVolume(id)
}

// UsedBytes formats a measurement, which may be missing.
func UsedBytes(n *int64) string {
	if n == nil {
		return "-"
	}
	return wording.ByteSize(*n)
}
