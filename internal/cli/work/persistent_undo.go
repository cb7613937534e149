package work

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/volumeapi"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/master/volumes"
)

// What commands that destroy volumes say about undoing that.
const (
	undoByArchive = "the way back is an archive from meros volumes save VOLUME FILE"
	undoByTrash   = "run meros apply --await-data FILE, so that nothing starts on empty volumes, and have an operator run meros volumes recover VOLUME ENTRY; " +
		"meros volumes lists the entries, which last for up to a day by default, while the disk has room and no pool removes the machine"
)

func warnOfLoss(cmd *cobra.Command, why error) {
	cmdutil.PrintNotice(cmd.ErrOrStderr(), "warning: the present data may be lost for good: %s", cmdutil.OneLine(why))
}

// wayBack says whether the slave will keep the data that a step loses, and prints a warning if not.
func (c *volumeCall) wayBack(step volumes.Step) string {
	switch {
	case step.NotKept != nil:
		warnOfLoss(c.cmd, step.NotKept)
		return undoByArchive
	case step.KeptFor == 0:
		return "it holds no data now"
	}
	return fmt.Sprintf("its slave keeps the old data for up to %v: meros volumes lists the entry, and an operator gives it back with meros volumes recover VOLUME ENTRY", step.KeptFor)
}

// wayBackOfOwners is wayBack for all volumes of some apps or objects, before these are deleted.
func (s *restSession) wayBackOfOwners(cmd *cobra.Command, owners ...string) string {
	inv := &volumeList{}
	if s.master != nil {
		inv = surveyVolumes(cmd, s.master)
	}
	var hosts []client.Slave
	var deleted []*volumeapi.Volume
	for _, v := range inv.Volumes {
		owned := slices.Contains(owners, cmp.Or(v.Owner, volumeapi.OwnerOfVolume(v.ID)))
		if owned {
			deleted = append(deleted, v)
		}
		listed := slices.ContainsFunc(hosts, func(host client.Slave) bool { return host.ID == v.Slave })
		if owned && !listed && v.State != volumeapi.Lost && v.State != volumeapi.Orphaned {
			hosts = append(hosts, v.Host)
		}
	}

	failures := volumeapi.AskSlaves(cmd.Context(), hosts, func(ctx context.Context, host client.Slave) error {
		_, err := inv.TrashPeriod(ctx, host, 0, deleted)
		return err
	})
	for _, f := range failures {
		warnOfLoss(cmd, f.Err)
	}

	switch {
	case len(hosts) == 0:
		return "to undo a deletion, provided that the slaves keep deleted data, " + undoByTrash
	case len(failures) == 0:
		return "to undo a deletion, " + undoByTrash
	case len(failures) < len(hosts):
		return "to undo a deletion on the slaves without a warning, " + undoByTrash
	}
	return undoByArchive
}
