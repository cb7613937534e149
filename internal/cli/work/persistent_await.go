package work

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/volumeapi"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/internal/cli/apply"
	"github.com/meros-project/meros/internal/cli/cmdutil"
)

// How long an apply waits for the slaves' trash, on which it does not depend. The longer time allows
// for a tunnel.
const (
	trashWait         = 2 * time.Second
	detachedTrashWait = 300 * time.Millisecond
)

// emptyVolumeWait is how long an apply waits for a controller to create the volumes that await data.
const emptyVolumeWait = time.Minute

// lookAtVolumes returns an empty list if the masters do not answer soon.
func (s *restSession) lookAtVolumes(cmd *cobra.Command) *volumeList {
	ctx, cancel := silence.Limit(cmd.Context(), 5*time.Second)
	defer cancel()
	inv, err := findVolumes(ctx, cmd, s)
	if err != nil {
		return &volumeList{cmd: cmd, Survey: volumeapi.Survey{MarathonErr: err}}
	}
	return inv
}

// deletedData returns the entries that deletions of an owner's volumes have left, newest first.
func deletedData(trash []*volumeapi.Entry, owner string) []*volumeapi.Entry {
	return slices.DeleteFunc(slices.Clone(trash), func(e *volumeapi.Entry) bool { return e.Owner != owner || e.Reason != volumeapi.Deleted })
}

// nameDeletedData follows a plain apply, which starts empty because scripts reset databases in that way.
func (f *applyFlags) nameDeletedData(cmd *cobra.Command, s *restSession, owners []string) {
	if len(owners) == 0 || s.master == nil {
		return
	}

	wait := trashWait
	if f.detach {
		wait = detachedTrashWait
	}
	inv := s.lookAtVolumes(cmd)
	ctx, cancel := context.WithTimeout(cmd.Context(), wait)
	defer cancel()
	trash, failures := inv.AskForTrash(ctx, "")

	for _, owner := range owners {
		entries := deletedData(trash, owner)
		if len(entries) == 0 {
			const unknown = "%s starts on empty volumes; if it was deleted before, its data may be in the trash"
			if inv.TrashHidden {
				cmdutil.PrintNotice(cmd.ErrOrStderr(), unknown+", which an operator lists with meros volumes --trash", owner)
			} else if len(failures) > 0 {
				cmdutil.PrintNotice(cmd.ErrOrStderr(), unknown+" of a slave that did not answer within %v; see meros volumes --trash", owner, wait)
			}
			continue
		}
		advice := fmt.Sprintf("to replace its new data with that, run: meros volumes recover %s %s", owner, entries[0].ID)
		if cmdutil.IsDryRun(cmd) {
			advice = "to wait for that instead, add --await-data"
		} else if len(entries) > 1 {
			advice = "meros volumes --trash lists further ones, for meros volumes recover VOLUME ENTRY"
		}
		cmdutil.PrintNotice(cmd.ErrOrStderr(), "%s starts on empty volumes, while the trash has %s; %s", owner, inv.describeEntry(entries[0]), advice)
	}
}

// alreadyAwaiting returns the apps of the files that waited for their data before this apply, as after
// a rollback that brought them back.
func alreadyAwaiting(cmd *cobra.Command, s *restSession, a *apply.Applier, started []apply.Rollout) (owners []string) {
	if a.Marathon() == nil || s.master == nil {
		return nil
	}
	earlier, _ := a.StillDeploying(cmd.Context(), started) // following the deployments asks again
	if len(earlier) == 0 {
		return nil
	}

	inv := s.lookAtVolumes(cmd)
	for _, r := range earlier {
		for _, id := range r.IDs {
			if len(inv.emptyVolumesOf(id)) > 0 {
				owners = append(owners, id)
			}
		}
	}
	return owners
}

// adviseRecovery follows an apply with --await-data. It prints the commands that give the owners their
// data, and reports whether any waits.
func (f *applyFlags) adviseRecovery(cmd *cobra.Command, s *restSession, owners []string) (waiting bool, err error) {
	out := cmd.ErrOrStderr()
	if len(owners) == 0 {
		cmdutil.PrintNotice(out, "nothing waits for data so far: --await-data is for apps and objects that get their first volumes")
		return false, nil
	}
	if f.dryRun || f.detach || s.master == nil {
		cmdutil.PrintNotice(out, "nothing of %s starts on empty volumes; meros status names the next step", strings.Join(owners, ", "))
		return true, nil
	}

	inv, err := awaitEmptyVolumes(cmd, s, owners, cmp.Or(f.timeout, emptyVolumeWait))
	if err != nil {
		return true, err
	}
	trash := inv.findTrashUnlessHidden()
	for _, owner := range owners {
		for _, v := range inv.emptyVolumesOf(owner) {
			entries := slices.DeleteFunc(deletedData(trash, owner), func(e *volumeapi.Entry) bool { return e.Path != v.Path })
			if len(entries) == 0 {
				cmdutil.PrintNotice(out, "%s waits for its data; an operator brings them back with: meros volumes recover %s", owner, v.ID)
			} else {
				cmdutil.PrintNotice(out, "%s waits for the data of volume %s", owner, v.ID)
				inv.offerEntries(entries, v.ID)
			}
		}
	}
	return true, nil
}

// findTrashUnlessHidden is findTrash, but spares a tenant the wait for silent slaves and the warnings.
func (inv *volumeList) findTrashUnlessHidden() []*volumeapi.Entry {
	ctx, cancel := context.WithTimeout(inv.cmd.Context(), trashWait)
	defer cancel()
	entries, _ := inv.AskForTrash(ctx, "")
	if inv.TrashHidden || len(inv.TrashUnknown) == 0 {
		return entries
	}
	return inv.findTrash("")
}

func (inv *volumeList) emptyVolumesOf(owner string) []*volumeapi.Volume {
	return inv.matching(false, func(v *volumeapi.Volume) bool { return v.State == volumeapi.Lost && volumeOwner(v, "") == owner })
}

// awaitEmptyVolumes returns a list in which each owner has a volume that can receive data. A controller
// has to create them first.
func awaitEmptyVolumes(cmd *cobra.Command, s *restSession, owners []string, limit time.Duration) (*volumeList, error) {
	for began := time.Now(); ; {
		inv := s.lookAtVolumes(cmd)
		lacking := slices.IndexFunc(owners, func(owner string) bool { return len(inv.emptyVolumesOf(owner)) == 0 })
		switch {
		case lacking < 0:
			return inv, nil
		case time.Since(began) > limit:
			return nil, fmt.Errorf("%s is applied, but has no volume that waits for data after %v; meros status and meros volumes show its state", owners[lacking], limit)
		case !retry.Sleep(cmd.Context(), 500*time.Millisecond):
			return nil, cmdutil.Interrupted(cmd.Context())
		}
	}
}
