package work

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

const (
	trashIsHidden  = "the trash is only for operators: ask one to run meros volumes --trash"
	maxSlavesNamed = 5
)

// A trashEntry is the former content of a volume, in its slave's trash.
type trashEntry struct {
	ID       string            `json:"entry"`
	Volume   string            `json:"volume"`
	Owner    string            `json:"owner,omitempty"`
	Role     string            `json:"role"`
	Path     string            `json:"path"`
	Labels   map[string]string `json:"labels,omitempty"`
	Slave    offer.SlaveID     `json:"slave_id"`
	Hostname string            `json:"hostname"`
	Size     resource.Scalar   `json:"size_mib"`
	Bytes    *int64            `json:"used_bytes,omitempty"`
	Reason   string            `json:"reason"`
	Time     time.Time         `json:"time"`
	Copied   bool              `json:"copied,omitempty"` // it was saved, or recovered to another slave

	host client.Slave
}

func (e *trashEntry) String() string {
	return fmt.Sprintf("entry %s of %s (%s on %s, %s %s)", e.ID, cmp.Or(e.Owner, e.Volume, "an unknown volume"),
		usedBytes(e.Bytes), e.Hostname, e.Reason, e.Time.Local().Format(time.DateTime))
}

// ownerOfVolume returns the app or the object that a volume's ID names, or "".
func ownerOfVolume(id string) string {
	if kind, name, _, ofObject := kindapi.ParseTaskID(offer.TaskID(id)); ofObject {
		return kind + "/" + name
	}
	return access.AppOfVolume(id)
}

// askSlaves calls ask for many slaves at once, and returns the failures.
func askSlaves(ctx context.Context, slaves []client.Slave, ask func(context.Context, client.Slave) error) []error {
	ctx, cancel := silence.Limit(ctx, 10*time.Second)
	defer cancel()
	var asking sync.WaitGroup
	slots, failures := make(chan struct{}, 64), make([]error, len(slaves))
	for i, s := range slaves {
		slots <- struct{}{}
		asking.Go(func() {
			failures[i] = ask(ctx, s)
			<-slots
		})
	}
	asking.Wait()
	return slices.DeleteFunc(failures, func(err error) bool { return err == nil })
}

// findTrash returns the entries of all slaves, newest first, or the one with an ID. The masters know
// nothing of them. It also sets leftBehind.
func (inv *volumeList) findTrash(id string) []*trashEntry {
	entries, failures := inv.askForTrash(inv.cmd.Context(), id)
	inv.warnOfUnknownTrash(failures)
	return entries
}

// askForTrash is findTrash without the warnings.
func (inv *volumeList) askForTrash(ctx context.Context, id string) (entries []*trashEntry, failures []error) {
	inv.leftBehind = nil
	inv.trashUnknown = nil
	for _, s := range slices.Concat(inv.absent, inv.noAddress) {
		inv.trashUnknown = append(inv.trashUnknown, s.Hostname)
	}

	var mu sync.Mutex
	failures = askSlaves(ctx, inv.connected, func(ctx context.Context, s client.Slave) error {
		answer, err := inv.askSlave(ctx, s, url.Values{"id": {noVolume}, "trash": {id}})
		mu.Lock()
		defer mu.Unlock()
		inv.trashHidden = inv.trashHidden || answer.TrashHidden
		if err != nil || answer.TrashHidden {
			inv.trashUnknown = append(inv.trashUnknown, s.Hostname)
		}
		for _, e := range answer.Trash {
			e.host, e.Slave, e.Hostname = s, s.ID, s.Hostname
			e.Owner = ownerOfVolume(e.Volume)
			entries = append(entries, &e)
		}
		for _, l := range answer.LeftBehind {
			l.hostname = s.Hostname
			inv.leftBehind = append(inv.leftBehind, l)
		}
		return err
	})

	inv.markMoved(entries)
	slices.SortFunc(inv.leftBehind, func(a, b leftVolume) int {
		return cmp.Or(cmp.Compare(a.hostname, b.hostname), cmp.Compare(a.Directory, b.Directory))
	})
	slices.SortFunc(entries, func(a, b *trashEntry) int { return cmp.Or(b.Time.Compare(a.Time), cmp.Compare(a.ID, b.ID)) })
	inv.trash = slices.Clone(entries)
	return entries, failures
}

// warnOfUnknownTrash names the slaves that have failed to answer, and those that are away.
func (inv *volumeList) warnOfUnknownTrash(failures []error) {
	for _, s := range inv.absent {
		failures = append(failures, errAbsent(s))
	}
	for _, err := range failures[:min(len(failures), maxSlavesNamed)] {
		cmdutil.PrintNotice(inv.cmd.ErrOrStderr(), "warning: entries of the trash may be missing: %s", cmdutil.OneLine(err))
	}
	if more := len(failures) - maxSlavesNamed; more > 0 {
		cmdutil.PrintNotice(inv.cmd.ErrOrStderr(), "warning: the trash of %d more slaves is unknown", more)
	}
}

func (inv *volumeList) findEntry(id string) (*trashEntry, error) {
	for _, e := range inv.findTrash(id) {
		if e.ID == id {
			return e, nil
		}
	}
	if inv.trashHidden {
		return nil, fmt.Errorf("entry %.200q: %s", id, trashIsHidden)
	}
	return nil, fmt.Errorf("entry %.200q: is in no connected slave's trash (allowed: a whole ID, as meros volumes lists it for operators)", id)
}

// NameTrash prints the trash entries of some apps, objects and roles, and returns their IDs. It also
// prints their volumes that slaves have left behind.
func (c Catalog) NameTrash(selects func(owner Item) bool) ([]string, error) {
	inv, err := findVolumes(c.cmd.Context(), c.cmd, c.session)
	if err != nil {
		return nil, err
	}
	isSelected := func(name, role string) bool {
		owner := Item{Kind: kindObject, Name: name, Role: role}
		if isAppID(name) {
			owner.Kind = kindApp
		}
		return selects(owner)
	}

	ids := []string{}
	for _, e := range inv.findTrash("") {
		if isSelected(e.Owner, e.Role) {
			cmdutil.PrintNotice(c.cmd.ErrOrStderr(), "the trash keeps %v until it expires, or an operator purges it", e)
			ids = append(ids, e.ID)
		}
	}
	for _, l := range inv.leftBehind {
		if isSelected(ownerOfVolume(l.Volume), l.Role) {
			cmdutil.PrintNotice(c.cmd.ErrOrStderr(), "a former slave has left %v; they stay until that directory is removed", l)
		}
	}
	return ids, nil
}

func printTrash(cmd *cobra.Command, entries []*trashEntry) error {
	return cmdutil.PrintList(cmd, entries, "TRASH ENTRY\tOWNER\tPATH\tSLAVE\tUSED\tREASON\tSINCE\tVOLUME", func(e *trashEntry) []string {
		return []string{e.ID, cmdutil.OrDash(e.Owner), cmdutil.OrDash(e.Path), e.Hostname, usedBytes(e.Bytes), e.Reason,
			e.Time.Local().Format(time.DateTime), cmdutil.OrDash(e.Volume)}
	})
}

// confirmDestruction reports whether to go on. A dry run prints what the prompt would say.
func confirmDestruction(cmd *cobra.Command, typed, id, what string) (bool, error) {
	if cmdutil.IsDryRun(cmd) {
		return false, cmdutil.PrintDryRun(cmd, what)
	}
	err := cmdutil.ConfirmDeletion(cmd, typed, id, what)
	return err == nil, err
}

func newVolumePurge() *cobra.Command {
	cmd := restCommand("purge ENTRY", "Erase an entry of the trash for good", []string{marathonName}, func(cmd *cobra.Command, s *restSession, args []string) error {
		inv, err := findVolumes(cmd.Context(), cmd, s)
		if err != nil {
			return err
		}
		e, err := inv.findEntry(args[0])
		if err != nil {
			return err
		}
		if goOn, err := confirmDestruction(cmd, e.ID, e.ID, fmt.Sprintf("This erases %v; there is no way back", e)); !goOn {
			return err
		}

		resp, err := inv.request(cmd.Context(), http.MethodDelete, e.host, "/volumes/trash", url.Values{"entry": {e.ID}}, nil)
		if err != nil {
			return err
		}
		cmdutil.PrintNotice(cmd.ErrOrStderr(), "purged %v; there is no way back", e)
		return resp.Body.Close()
	})
	cmd.Long = "Erase deleted or replaced data now. ENTRY is a whole ID, as meros volumes lists it. Only operators may."
	cmdutil.AddConfirmationFlags(cmd)
	return cmd
}
