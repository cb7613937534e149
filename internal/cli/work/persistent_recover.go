package work

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/internal/api/volumeapi"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/volumes"
	"github.com/meros-project/meros/offer"
)

// maxEntriesOffered is how many entries a recovery without an ENTRY suggests.
const maxEntriesOffered = 10

func newVolumeRecover() *cobra.Command {
	var flags volumes.Options
	const long = `Give deleted or replaced data back to an app or an object; if that was deleted, run meros apply --await-data first.
ENTRY is a whole ID from the trash, as meros volumes lists it. Without it, a lost volume gets its own
data back if there is no doubt; otherwise the entries of its owner are listed. Only operators may.

The instance stops meanwhile, and the volume's present content goes to the trash. On the entry's own
slave this is a rename, which needs no room. To another slave the data are copied, and the entry stays.`
	cmd := volumeCommand("recover VOLUME [ENTRY]", "Bring a volume's data back from the trash", long, false, func(inv *volumeList, v *volumeapi.Volume, named string, args []string) error {
		return inv.recoverVolume(v, flags, named, args)
	})
	cmd.Flags().StringVar((*string)(&flags.To), "to", "", "the `slave` for the new volume, if the old one is lost; by default the entry's")
	cmdutil.AddJSON(cmd)
	bindTargetFlags(cmd, &flags)
	cmdutil.AddConfirmationFlags(cmd)
	return cmd
}

func (inv *volumeList) recoverVolume(v *volumeapi.Volume, flags volumes.Options, named string, args []string) error {
	e, err := inv.chooseEntry(v, args[1:])
	if err != nil {
		return err
	}
	c := inv.newCall(v, flags, "copying from "+e.Hostname)
	if err := c.resolveTarget(inv.Masters); err != nil {
		return err
	}
	c.onStep(func(step volumes.Step) error {
		return c.confirm(args[0], named, fmt.Sprintf("This replaces all data of %v with %s; %s", v, inv.describeEntry(e), c.wayBack(step)))
	})

	result, err := c.conclude(c.Recover(inv.cmd.Context(), v.ID, e.ID, c.options))
	if errors.Is(err, volumeapi.ErrOtherRole) {
		return fmt.Errorf("%w; copy it with meros volumes save %s FILE and meros volumes restore %s FILE", err, e.ID, v.ID)
	} else if err != nil {
		return err
	}

	c.notice("restored volume %s on %s: %v", result.ID, result.Hostname, e)
	for _, id := range result.Awaited {
		c.notice("the instance waits for another volume; run: meros volumes recover %s", id)
	}
	return c.printVolumeCopy(result)
}

// chooseEntry returns the named entry. Without a name it chooses only where no data are replaced,
// and only an entry that shows no sign of being outdated.
func (inv *volumeList) chooseEntry(v *volumeapi.Volume, names []string) (*volumeapi.Entry, error) {
	isRival := func(l volumeapi.LeftVolume) bool { return l.MayBeOf(v) }
	if len(names) > 0 {
		e, err := inv.findEntry(names[0])
		inv.nameLeftBehind(isRival)
		return e, err
	}

	all := inv.findTrash("")
	rivals := inv.nameLeftBehind(isRival)
	if rivals > 0 && v.State == volumeapi.Lost {
		return nil, cmdutil.Usagef("recover: nothing was changed: entries of the trash may be older than the data that %v has left behind; "+
			"restore those, or name an ENTRY from meros volumes --trash", v)
	}
	entries := slices.DeleteFunc(slices.Clone(all), func(e *volumeapi.Entry) bool {
		return e.Role != v.Role || e.Volume != v.ID && !e.SharesOwner(v.ID, v.Role, v.Path)
	})
	ofKey := entriesOfKey(entries, v)
	if len(ofKey) > 0 {
		entries = ofKey
	}
	deleted := slices.DeleteFunc(slices.Clone(entries), func(e *volumeapi.Entry) bool { return e.Reason != volumeapi.Deleted })
	own := slices.IndexFunc(deleted, func(e *volumeapi.Entry) bool { return e.Volume == v.ID })

	// Volumes that await data have new IDs. For any other volume, an entry with another ID
	// may be an outdated copy, or another instance's.
	revived := v.Slave == "" || v.AwaitedByObject()
	hasReplica := slices.ContainsFunc(inv.Volumes, func(w *volumeapi.Volume) bool {
		return w != v && w.OwnerName() == v.OwnerName() && w.Path == v.Path && w.State != volumeapi.Deleting
	})
	mayBeAnothers := hasReplica && len(ofKey) != 1
	var candidate *volumeapi.Entry
	switch {
	case v.State == volumeapi.Lost && own >= 0:
		candidate = deleted[own]
	case revived && !mayBeAnothers && len(deleted) == 1:
		candidate = deleted[0]
	}
	if candidate != nil && inv.WhyOutdated(candidate) == "" {
		return candidate, nil
	}

	if len(entries) == 0 { // its owner may have had another ID
		entries = slices.DeleteFunc(all, func(e *volumeapi.Entry) bool { return e.Role != v.Role || inv.hasVolumes(e.Owner) })
	}
	if len(entries) == 0 && inv.TrashHidden {
		return nil, fmt.Errorf("found no entry for %v; %s", v, trashIsHidden)
	} else if len(entries) == 0 {
		return nil, fmt.Errorf("found no entry for %v in the trash of the slaves that answer; to use a backup, run meros volumes restore %s FILE", v, v.ID)
	}
	inv.offerEntries(entries, v.ID)
	if len(inv.TrashUnknown) > 0 {
		return nil, cmdutil.Usagef("recover: nothing was changed: try again when every slave answers, or name the ENTRY for %v "+
			"if its time is that of the last deletion", v)
	}
	return nil, cmdutil.Usagef("recover: nothing was changed: name the ENTRY for %v", v)
}

// entriesOfKey returns those of an object's entries that were made for the key which awaits v's data.
func entriesOfKey(entries []*volumeapi.Entry, v *volumeapi.Volume) []*volumeapi.Entry {
	if !v.AwaitedByObject() {
		return nil
	}
	_, _, awaiting, _ := kindapi.ParseTaskID(offer.TaskID(v.ID))
	return slices.DeleteFunc(slices.Clone(entries), func(e *volumeapi.Entry) bool {
		_, _, key, _ := kindapi.ParseTaskID(offer.TaskID(e.Volume))
		return key != awaiting
	})
}

func (inv *volumeList) hasVolumes(owner string) bool {
	return owner != "" && slices.ContainsFunc(inv.Volumes, func(v *volumeapi.Volume) bool { return volumeOwner(v, "") == owner })
}

func (inv *volumeList) offerEntries(entries []*volumeapi.Entry, target string) {
	for _, e := range entries[:min(len(entries), maxEntriesOffered)] {
		cmdutil.PrintNotice(inv.cmd.ErrOrStderr(), "for %s, run: meros volumes recover %s %s", inv.describeEntry(e), target, e.ID)
	}
}

// offerEntriesOf prints the entries of an app, an object or a volume that no longer exists.
func (inv *volumeList) offerEntriesOf(name string) {
	entries := slices.DeleteFunc(inv.findTrash(""), func(e *volumeapi.Entry) bool {
		return e.Owner != name && e.Owner != "/"+name && e.Volume != name
	})
	inv.offerEntries(entries, "VOLUME")
	inv.nameLeftBehind(func(l volumeapi.LeftVolume) bool {
		owner := volumeapi.OwnerOfVolume(l.Volume)
		return owner == name || owner == "/"+name || l.Volume == name
	})
}

// describeEntry names an entry in advice to recover it.
func (inv *volumeList) describeEntry(e *volumeapi.Entry) string {
	if why := inv.WhyOutdated(e); why != "" {
		return fmt.Sprintf("%v, which may be outdated because %s", e, why)
	}
	return e.String()
}
