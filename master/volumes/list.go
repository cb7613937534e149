package volumes

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/api/volumeapi"
	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A State says what a volume is used for.
type State string

// The states of a volume.
const (
	InUse       State = "in-use"      // a task has it
	Idle        State = "idle"        // no task has it
	Held        State = "held"        // a save, restore or move has stopped its instance
	Filling     State = "filling"     // it is new, and a move or a restore is writing it
	Deleting    State = "deleting"    // it will be destroyed
	Unreachable State = "unreachable" // its slave is, so a task might still have it
	Lost        State = "lost"        // its data are gone, or it awaits them
	Orphaned    State = "orphaned"    // its app or object does not know it
	Unknown     State = "unknown"     // neither its framework nor its slave has said
)

// A Standing compares a volume with other copies of its data. It is empty if none has precedence.
type Standing string

// The standings of a volume.
const (
	Conflict   Standing = "conflict"   // an operator must choose between this copy and another
	Outdated   Standing = "outdated"   // the app has a later copy
	Unfinished Standing = "unfinished" // the move that made it may not have finished
)

// A Volume is a directory on one slave that outlives its tasks.
type Volume struct {
	ID       string // changes with each move
	Owner    string // an app's ID, an object's KIND/NAME, or the task that has it; may be empty
	Role     string
	Path     string // in the sandbox
	Slave    offer.SlaveID
	Hostname string
	Size     resource.Scalar // MiB
	Bytes    int64           // in its files; -1 if it was not measured
	State    State

	Lineage  string // identifies an app's instance across moves
	Standing Standing
}

// A Reason says why data are in the trash.
type Reason string

// The reasons of an entry.
const (
	ReasonDeleted  Reason = "deleted"
	ReasonMoved    Reason = "moved"
	ReasonReplaced Reason = "replaced" // by a restore or a recovery
	ReasonUnknown  Reason = "unknown"  // the entry's record is lost
)

// An Entry is the former content of a volume, in its slave's trash.
type Entry struct {
	ID       string
	Volume   string // the ID of the volume that had the data
	Owner    string
	Role     string
	Path     string
	Slave    offer.SlaveID
	Hostname string
	Size     resource.Scalar // of that volume, in MiB
	Bytes    int64           // -1 if it was not measured
	Reason   Reason
	Time     time.Time // when the data entered the trash
	// WhyOutdated, unless it is empty, says why the owner may have had newer data. A database that
	// starts on such an entry silently loses its later writes.
	WhyOutdated string
}

// An Inventory has the volumes and entries that the caller may see.
type Inventory struct {
	Volumes     []Volume
	Trash       []Entry // newest first
	TrashHidden bool    // only operators see the trash
	// Unanswered lists the slaves and frameworks that did not answer. Their volumes and entries may
	// be missing, or lack an owner or a state. It names Config.Marathon if apps have volumes and no
	// framework has that name.
	Unanswered []Unanswered
}

// Unanswered names either a slave or a framework that did not answer.
type Unanswered struct {
	Slave     offer.SlaveID
	Framework string
	Err       error
}

// Of returns the volumes of an app, such as "/shop/db", or of an object, such as "cache/sessions". It
// includes spares and lost volumes, but none that is Filling or Deleting.
func (inv Inventory) Of(owner string) []Volume {
	var owned []Volume
	for _, v := range inv.Volumes {
		transient := v.State == Filling || v.State == Deleting
		if owner != "" && v.Owner == owner && !transient {
			owned = append(owned, v)
		}
	}
	return owned
}

// List asks the masters, the frameworks and every slave. It fails only if the masters do not answer
// or ctx ends, so check Inventory.Unanswered before you conclude that something does not exist.
func (c *Client) List(ctx context.Context) (Inventory, error) {
	sv, err := c.survey(ctx, "")
	if err != nil {
		return Inventory{}, err
	}
	defer sv.CloseIdle()
	unmeasured := sv.MeasureAll(ctx)
	entries, unlisted := sv.AskForTrash(ctx, "")
	if err := ctx.Err(); err != nil {
		return Inventory{}, err
	}

	c.noteMissingMarathon(sv)
	inv := Inventory{TrashHidden: sv.TrashHidden, Unanswered: listUnanswered(sv, append(unlisted, unmeasured...))}
	for _, v := range sv.Volumes {
		inv.Volumes = append(inv.Volumes, exportVolume(v))
	}
	for _, e := range entries {
		inv.Trash = append(inv.Trash, exportEntry(sv, e))
	}
	return inv, nil
}

// noteMissingMarathon counts Config.Marathon as silent if no framework has that name, although apps have
// volumes. Those are listed without an owner, so Inventory.Of would find nothing to back up.
func (c *Client) noteMissingMarathon(sv *volumeapi.Survey) {
	isOfApp := func(v *volumeapi.Volume) bool { return frameworknames.AppOfVolume(v.ID) != "" }
	name := c.cfg.Marathon
	if sv.Marathon == nil && sv.Silent[name] == nil && slices.ContainsFunc(sv.Volumes, isOfApp) {
		sv.Silent[name] = fmt.Errorf("apps have volumes, but no Marathon is named %q; correct Config.Marathon, or start that Marathon", name)
	}
}

func listUnanswered(sv *volumeapi.Survey, failures []volumeapi.Failure) (all []Unanswered) {
	bySlave := map[offer.SlaveID]error{}
	for _, s := range sv.Absent {
		bySlave[s.ID] = volumeapi.AbsentError(s)
	}
	for _, f := range failures {
		bySlave[f.Slave] = f.Err
	}

	for _, name := range slices.Sorted(maps.Keys(sv.Silent)) {
		all = append(all, Unanswered{Framework: name, Err: sv.Silent[name]})
	}
	for _, id := range slices.Sorted(maps.Keys(bySlave)) {
		all = append(all, Unanswered{Slave: id, Err: bySlave[id]})
	}
	return all
}

func exportVolume(v *volumeapi.Volume) Volume {
	return Volume{ID: v.ID, Owner: v.OwnerName(), Role: v.Role, Path: v.Path, Slave: v.Slave, Hostname: v.Hostname,
		Size: v.Size, Bytes: measured(v.Bytes), State: State(v.State),
		Lineage: v.Lineage, Standing: Standing(v.Standing)}
}

func exportEntry(sv *volumeapi.Survey, e *volumeapi.Entry) Entry {
	why := cmp.Or(sv.WhyOutdated(e), whySuperseded(sv, e))
	for _, l := range sv.LeftBehind {
		if l.MayBeOf(&volumeapi.Volume{ID: e.Volume, Role: e.Role}) {
			why = fmt.Sprintf("a former slave has left %v", l)
		}
	}
	if e.Reason == volumeapi.Moved {
		why = "the instance went on with a copy of it"
	}
	return Entry{ID: e.ID, Volume: e.Volume, Owner: e.Owner, Role: e.Role, Path: e.Path, Slave: e.Slave, Hostname: e.Hostname,
		Size: e.Size, Bytes: measured(e.Bytes), Reason: Reason(e.Reason), Time: e.Time, WhyOutdated: why}
}

// whySuperseded warns of a deleted entry whose owner has data again, and waits for none. Those data
// may be from a newer entry, which their recovery has used up.
func whySuperseded(sv *volumeapi.Survey, e *volumeapi.Entry) (why string) {
	if e.Reason != volumeapi.Deleted {
		return ""
	}
	for _, v := range sv.Volumes {
		switch {
		case v.Transient() || !e.SharesOwner(v.ID, v.Role, v.Path):
		case v.State == volumeapi.Lost:
			return ""
		case measured(v.Bytes) != 0:
			why = fmt.Sprintf("the data of %v may be newer", v)
		}
	}
	return why
}

const unknownBytes = -1

func measured(bytes *int64) int64 {
	if bytes == nil {
		return unknownBytes
	}
	return *bytes
}
