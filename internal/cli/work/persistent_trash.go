package work

import (
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/volumeapi"
	"github.com/meros-project/meros/internal/cli/cmdutil"
)

const (
	trashIsHidden  = "the trash is only for operators: ask one to run meros volumes --trash"
	maxSlavesNamed = 5
)

// findTrash is AskForTrash with warnings.
func (inv *volumeList) findTrash(id string) []*volumeapi.Entry {
	entries, failures := inv.AskForTrash(inv.cmd.Context(), id)
	inv.warnOfUnknownTrash(failures)
	return entries
}

// warnOfUnknownTrash names the slaves that have failed to answer, and those that are away.
func (inv *volumeList) warnOfUnknownTrash(failures []volumeapi.Failure) {
	for _, s := range inv.Absent {
		failures = append(failures, volumeapi.Failure{Slave: s.ID, Err: volumeapi.AbsentError(s)})
	}
	for _, f := range failures[:min(len(failures), maxSlavesNamed)] {
		cmdutil.PrintNotice(inv.cmd.ErrOrStderr(), "warning: entries of the trash may be missing: %s", cmdutil.OneLine(f.Err))
	}
	if more := len(failures) - maxSlavesNamed; more > 0 {
		cmdutil.PrintNotice(inv.cmd.ErrOrStderr(), "warning: the trash of %d more slaves is unknown", more)
	}
}

func (inv *volumeList) findEntry(id string) (*volumeapi.Entry, error) {
	for _, e := range inv.findTrash(id) {
		if e.ID == id {
			return e, nil
		}
	}
	if inv.TrashHidden {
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
	for _, l := range inv.LeftBehind {
		if isSelected(volumeapi.OwnerOfVolume(l.Volume), l.Role) {
			cmdutil.PrintNotice(c.cmd.ErrOrStderr(), "a former slave has left %v; they stay until that directory is removed", l)
		}
	}
	return ids, nil
}

func printTrash(cmd *cobra.Command, entries []*volumeapi.Entry) error {
	return cmdutil.PrintList(cmd, entries, "TRASH ENTRY\tOWNER\tPATH\tSLAVE\tUSED\tREASON\tSINCE\tVOLUME", func(e *volumeapi.Entry) []string {
		return []string{e.ID, cmdutil.OrDash(e.Owner), cmdutil.OrDash(e.Path), e.Hostname, volumeapi.UsedBytes(e.Bytes), string(e.Reason),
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

		resp, err := inv.Request(cmd.Context(), http.MethodDelete, e.Host, "/volumes/trash", url.Values{"entry": {e.ID}}, nil)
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
