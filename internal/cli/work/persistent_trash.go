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
// nothing of them.
func (inv *volumeList) findTrash(id string) (entries []*trashEntry) {
	var mu sync.Mutex
	failures := askSlaves(inv.cmd.Context(), inv.connected, func(ctx context.Context, s client.Slave) error {
		answer, err := inv.askSlave(ctx, s, url.Values{"id": {noVolume}, "trash": {id}})
		mu.Lock()
		defer mu.Unlock()
		for _, e := range answer.Trash {
			e.host, e.Slave, e.Hostname = s, s.ID, s.Hostname
			e.Owner = ownerOfVolume(e.Volume)
			entries = append(entries, &e)
		}
		return err
	})
	if len(failures) > 0 {
		cmdutil.PrintNotice(inv.cmd.ErrOrStderr(), "warning: the trash of %d of %d slaves is unknown: %s",
			len(failures), len(inv.connected), cmdutil.OneLine(failures[0]))
	}
	slices.SortFunc(entries, func(a, b *trashEntry) int { return cmp.Or(b.Time.Compare(a.Time), cmp.Compare(a.ID, b.ID)) })
	return entries
}

func (inv *volumeList) findEntry(id string) (*trashEntry, error) {
	for _, e := range inv.findTrash(id) {
		if e.ID == id {
			return e, nil
		}
	}
	return nil, fmt.Errorf("entry %.200q: is in no connected slave's trash (allowed: a whole ID, as meros volumes lists it for operators)", id)
}

// NameTrash prints the trash entries of some roles, and returns their IDs.
func (c Catalog) NameTrash(hasRole func(string) bool) ([]string, error) {
	inv, err := findVolumes(c.cmd.Context(), c.cmd, c.session)
	if err != nil {
		return nil, err
	}
	ids := []string{}
	for _, e := range inv.findTrash("") {
		if hasRole(e.Role) {
			cmdutil.PrintNotice(c.cmd.ErrOrStderr(), "the trash keeps %v until it expires, or an operator purges it", e)
			ids = append(ids, e.ID)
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

func (inv *volumeList) downloadEntry(ctx context.Context, e *trashEntry) (savedVolume, error) {
	resp, err := inv.request(ctx, http.MethodGet, e.host, "/volumes/trash/archive", url.Values{"entry": {e.ID}}, nil)
	return savedVolume{resp}, err
}

// wayBack says whether v's slave will keep the present data, if so many bytes are written beside them.
// It prints a warning if not.
func (inv *volumeList) wayBack(v *volume, incoming int64) string {
	if v.State == "lost" {
		return "it holds no data now"
	}
	ctx, cancel := silence.Limit(inv.cmd.Context(), lookupTimeout)
	defer cancel()
	answer, err := inv.askSlave(ctx, v.host, url.Values{"id": {noVolume}})

	var why string
	switch {
	case err != nil:
		why = cmdutil.OneLine(err)
	case answer.TrashSeconds == 0:
		why = fmt.Sprintf("slave %s keeps no deleted data", v.Hostname)
	case answer.TrashRoom < incoming:
		why = fmt.Sprintf("the disk of slave %s is too full to keep them", v.Hostname)
	default:
		return fmt.Sprintf("its slave keeps the old data for up to %v: meros volumes lists the entry, and an operator gives it back with meros volumes recover VOLUME ENTRY",
			time.Duration(answer.TrashSeconds)*time.Second)
	}
	cmdutil.PrintNotice(inv.cmd.ErrOrStderr(), "warning: the present data may be lost for good: %s", why)
	return "the way back is an archive from meros volumes save VOLUME FILE"
}

func addConfirmationFlags(cmd *cobra.Command) {
	cmd.Flags().Bool("dry-run", false, "say what would be destroyed, and change nothing")
	cmdutil.AddYes(cmd)
}

// confirmDestruction reports whether to go on. A dry run prints what the prompt would say.
func confirmDestruction(cmd *cobra.Command, typed, id, what string) (bool, error) {
	if dryRun, _ := cmd.Flags().GetBool("dry-run"); dryRun {
		if cmdutil.WantsJSON(cmd) {
			return false, cmdutil.PrintJSON(cmd.OutOrStdout(), map[string]any{"dry_run": true, "message": what})
		}
		cmdutil.PrintLine(cmd.OutOrStdout(), "%s (dry run: nothing was changed)", what)
		return false, nil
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
	addConfirmationFlags(cmd)
	return cmd
}
