package work

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
)

// maxEntriesOffered is how many entries a recovery without an ENTRY suggests.
const maxEntriesOffered = 10

func newVolumeRecover() *cobra.Command {
	const long = `Give deleted or replaced data back to an app or an object; if that was deleted, run meros apply --await-data first.
ENTRY is a whole ID from the trash, as meros volumes lists it. Without it, a lost volume gets its own
data back if there is no doubt; otherwise the entries of its owner are listed. Only operators may.

The instance stops meanwhile, and the volume's present content goes to the trash. On the entry's own
slave this is a rename, which needs no room. To another slave the data are copied, and the entry stays.`
	cmd := volumeCommand("recover VOLUME [ENTRY]", "Bring a volume's data back from the trash", long, false, recoverVolume)
	cmd.Flags().String("to", "", "the `slave` for the new volume, if the old one is lost; by default the entry's")
	cmdutil.AddJSON(cmd)
	addTargetFlags(cmd)
	cmdutil.AddConfirmationFlags(cmd)
	return cmd
}

func recoverVolume(inv *volumeList, v *volume, named string, args []string) error {
	e, err := inv.chooseEntry(v, args[1:])
	switch {
	case err != nil:
		return err
	case e.Role != "" && e.Role != v.Role:
		return fmt.Errorf("%v has the role %q (allowed: the volume's, %q); copy it with meros volumes save %s FILE and meros volumes restore %s FILE",
			e, e.Role, v.Role, e.ID, v.ID)
	case e.Size > v.Size && e.Bytes != nil && *e.Bytes > v.sizeInBytes():
		return fmt.Errorf("%v does not fit into %v; raise its size to %v MiB first", e, v, e.Size)
	}
	first, err := inv.planRestore(v)
	if err != nil {
		return err
	}
	if first.Target {
		first.Slave = cmp.Or(first.Slave, e.Slave)
	}

	var incoming int64
	if !first.Target && v.Slave != e.Slave {
		incoming = *cmp.Or(e.Bytes, new(v.sizeInBytes()))
	}
	what := fmt.Sprintf("This replaces all data of %v with %s; %s", v, inv.describeEntry(e), inv.wayBack(v, incoming))
	if goOn, err := confirmDestruction(inv.cmd, args[0], named, what); !goOn {
		return err
	}

	check := func(host client.Slave) error {
		if host.ID == e.Slave {
			return nil
		}
		return cmp.Or(inv.checkAttributes(e.host), inv.checkAttributes(host))
	}
	var filled string
	err = inv.fillVolume(v, first, check, func(ctx context.Context, host client.Slave, id string) (int64, string, error) {
		filled = id
		copied, err := inv.transferEntry(ctx, e, host, v.Role, id)
		return copied, e.String(), err
	})
	if err == nil && v.set != nil {
		inv.printStillLost(v, filled)
	}
	return err
}

// printStillLost names the other volumes that v's instance waits for. filled is v's ID now.
func (inv *volumeList) printStillLost(v *volume, filled string) {
	instance := strings.TrimSuffix(filled, fmt.Sprint(".", v.n))
	for _, n := range v.set.Empty {
		if n != v.n {
			cmdutil.PrintNotice(inv.cmd.ErrOrStderr(), "the instance waits for another volume; run: meros volumes recover %s.%d", instance, n)
		}
	}
}

// chooseEntry returns the named entry. Without a name it chooses only where no data are replaced,
// and only an entry that shows no sign of being outdated.
func (inv *volumeList) chooseEntry(v *volume, names []string) (*trashEntry, error) {
	isRival := func(l leftVolume) bool { return l.mayBeOf(v) }
	if len(names) > 0 {
		e, err := inv.findEntry(names[0])
		inv.nameLeftBehind(isRival)
		return e, err
	}

	all := inv.findTrash("")
	rivals := inv.nameLeftBehind(isRival)
	if rivals > 0 && v.State == "lost" {
		return nil, cmdutil.Usagef("recover: nothing was changed: entries of the trash may be older than the data that %v has left behind; "+
			"restore those, or name an ENTRY from meros volumes --trash", v)
	}
	entries := slices.DeleteFunc(slices.Clone(all), func(e *trashEntry) bool {
		return e.Role != v.Role || e.Volume != v.ID && !e.sharesOwner(v.ID, v.Role, v.Path)
	})
	deleted := slices.DeleteFunc(slices.Clone(entries), func(e *trashEntry) bool { return e.Reason != "deleted" })
	own := slices.IndexFunc(deleted, func(e *trashEntry) bool { return e.Volume == v.ID })

	// Volumes that await data have new IDs. For any other volume, an entry with another ID
	// may be an outdated copy, or another instance's.
	revived := v.Slave == "" || v.awaitedByObject()
	hasReplica := slices.ContainsFunc(inv.volumes, func(w *volume) bool {
		return w != v && w.ownerName() == v.ownerName() && w.Path == v.Path && w.State != "deleting"
	})
	var candidate *trashEntry
	switch {
	case v.State == "lost" && own >= 0:
		candidate = deleted[own]
	case revived && !hasReplica && len(deleted) == 1:
		candidate = deleted[0]
	}
	if candidate != nil && inv.whyOutdated(candidate) == "" {
		return candidate, nil
	}

	if len(entries) == 0 { // its owner may have had another ID
		entries = slices.DeleteFunc(all, func(e *trashEntry) bool { return e.Role != v.Role || inv.hasVolumes(e.Owner) })
	}
	if len(entries) == 0 {
		return nil, fmt.Errorf("found no entry for %v; only operators see the trash, and meros volumes lists all of it", v)
	}
	inv.offerEntries(entries, v.ID)
	if len(inv.trashUnknown) > 0 {
		return nil, cmdutil.Usagef("recover: nothing was changed: try again when every slave answers, or name the ENTRY for %v "+
			"if its time is that of the last deletion", v)
	}
	return nil, cmdutil.Usagef("recover: nothing was changed: name the ENTRY for %v", v)
}

func (inv *volumeList) hasVolumes(owner string) bool {
	return owner != "" && slices.ContainsFunc(inv.volumes, func(v *volume) bool { return v.ownerOfKind("") == owner })
}

func (inv *volumeList) offerEntries(entries []*trashEntry, target string) {
	for _, e := range entries[:min(len(entries), maxEntriesOffered)] {
		cmdutil.PrintNotice(inv.cmd.ErrOrStderr(), "for %s, run: meros volumes recover %s %s", inv.describeEntry(e), target, e.ID)
	}
}

// offerEntriesOf prints the entries of an app, an object or a volume that no longer exists.
func (inv *volumeList) offerEntriesOf(name string) {
	entries := slices.DeleteFunc(inv.findTrash(""), func(e *trashEntry) bool {
		return e.Owner != name && e.Owner != "/"+name && e.Volume != name
	})
	inv.offerEntries(entries, "VOLUME")
	inv.nameLeftBehind(func(l leftVolume) bool {
		owner := ownerOfVolume(l.Volume)
		return owner == name || owner == "/"+name || l.Volume == name
	})
}

// transferEntry makes an entry the content of a volume that no task has.
func (inv *volumeList) transferEntry(ctx context.Context, e *trashEntry, to client.Slave, role, id string) (copied int64, err error) {
	if to.ID == e.Slave {
		resp, err := inv.request(ctx, http.MethodPost, to, "/volumes/trash/recover", url.Values{"entry": {e.ID}, "role": {role}, "id": {id}}, nil)
		if err != nil {
			return 0, err
		}
		inv.printReplaced(resp.Header, id)
		return 0, resp.Body.Close()
	}

	archive, err := inv.downloadEntry(ctx, e)
	if err != nil {
		return 0, err
	}
	defer archive.Body.Close()
	counted := inv.progress(archive, "copying from "+e.Hostname, e.Bytes)
	if err := inv.upload(ctx, to, role, id, counted); err != nil {
		return 0, err
	}
	inv.printWarning(archive.Trailer)
	return counted.done.Load(), nil
}

// printReplaced names the entry that has a volume's former content, if the slave has made one.
func (inv *volumeList) printReplaced(h http.Header, id string) {
	if entry := h.Get("Meros-Trash-Entry"); entry != "" {
		cmdutil.PrintNotice(inv.cmd.ErrOrStderr(), "the replaced data are in the trash while the disk has room; an operator brings them back with: meros volumes recover %s %s", id, entry)
	}
}
