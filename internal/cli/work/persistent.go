package work

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/volumeapi"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/master/volumes"
	"github.com/meros-project/meros/offer"
)

// A volumeList is a survey in which a command looks up names, and from which it gives advice.
type volumeList struct {
	volumeapi.Survey
	cmd    *cobra.Command
	config volumes.Config
	entry  *volumeapi.Entry // nil unless save was given an entry of the trash
}

func newVolumes() *cobra.Command {
	cmd := restCommand("volumes", "List, save, restore, move, adopt, delete and recover persistent volumes", []string{marathonName}, listVolumes)
	cmdutil.AddJSON(cmd)
	cmd.Flags().Bool("trash", false, "list only the deleted data that slaves still keep, which --json otherwise leaves out")
	cmd.AddCommand(newVolumeSave(), newVolumeRestore(), newVolumeMove(), newVolumeAdopt(), newVolumeDelete(), newVolumeRecover(), newVolumePurge(), newVolumeAck())
	return cmd
}

// findVolumes asks the masters and the frameworks, but no slave.
func findVolumes(ctx context.Context, cmd *cobra.Command, s *restSession) (*volumeList, error) {
	address := *s.addresses[marathonName]
	sv, err := volumeapi.TakeSurvey(ctx, s.master, volumeapi.Query{Marathon: marathonName, MarathonAddress: address})
	if err != nil {
		return nil, err
	}
	sv.CloseIdle()

	if sv.MarathonErr != nil {
		sv.MarathonErr = s.explainSilentMarathon(sv.MarathonErr, address)
	}
	return &volumeList{Survey: *sv, cmd: cmd, config: volumes.Config{MarathonAddress: address}}, nil
}

func listVolumes(cmd *cobra.Command, s *restSession, _ []string) error {
	inv, err := findVolumes(cmd.Context(), cmd, s)
	if err != nil {
		return err
	}
	if onlyTrash, _ := cmd.Flags().GetBool("trash"); onlyTrash {
		entries := inv.findTrash("")
		if inv.TrashHidden {
			cmdutil.PrintNotice(cmd.ErrOrStderr(), "%s", trashIsHidden)
		}
		inv.nameLeftBehind(func(volumeapi.LeftVolume) bool { return true })
		return printTrash(cmd, entries)
	}

	var failures []error
	for _, f := range inv.MeasureAll(cmd.Context()) {
		failures = append(failures, f.Err)
	}
	unlisted := slices.DeleteFunc(slices.Clone(inv.Absent), func(s client.Slave) bool {
		return slices.ContainsFunc(inv.Volumes, func(v *volumeapi.Volume) bool { return v.Slave == s.ID })
	})
	if len(unlisted) > 0 { // a new leader does not know their volumes
		failures = append(failures, fmt.Errorf("volumes of absent slaves (%d) may be missing: %w", len(unlisted), volumeapi.AbsentError(unlisted[0])))
	}
	for _, err := range append(failures, inv.MarathonErr) {
		if err != nil {
			cmdutil.PrintNotice(cmd.ErrOrStderr(), "warning: %s", cmdutil.OneLine(err))
		}
	}

	err = cmdutil.PrintList(cmd, inv.Volumes, "ID\tOWNER\tPATH\tSLAVE\tSIZE\tUSED\tGENERATION\tSTATE", func(v *volumeapi.Volume) []string {
		return []string{v.ID, cmdutil.OrDash(v.OwnerName()), cmdutil.OrDash(v.Path), cmdutil.OrDash(v.Hostname), fmt.Sprint(v.Size, " MiB"),
			volumeapi.UsedBytes(v.Bytes), describeGeneration(v), string(v.State)}
	})
	if err != nil || cmdutil.WantsJSON(cmd) {
		return err
	}
	entries := inv.findTrash("")
	inv.nameLeftBehind(func(volumeapi.LeftVolume) bool { return true })
	if len(entries) == 0 {
		return nil
	}
	fmt.Fprintln(cmd.OutOrStdout())
	return printTrash(cmd, entries)
}

// surveyVolumes asks the master and the frameworks, for a command made by cmdutil.ClientCommand.
func surveyVolumes(cmd *cobra.Command, c *client.Client) *volumeList {
	return sideSession(cmd, c).lookAtVolumes(cmd)
}

// SlavesWithVolumes returns the slaves for which NameVolumes would name any.
func SlavesWithVolumes(cmd *cobra.Command, c *client.Client) map[offer.SlaveID]bool {
	inv, slaves := surveyVolumes(cmd, c), map[offer.SlaveID]bool{}
	for _, v := range inv.Volumes {
		if v.State != volumeapi.Deleting {
			slaves[v.Slave] = true
		}
	}
	if inv.MarathonErr != nil {
		cmdutil.PrintNotice(cmd.ErrOrStderr(), "warning: further slaves may have volumes: %s", cmdutil.OneLine(inv.MarathonErr))
	}
	return slaves
}

// NameVolumes prints a line for each persistent volume of a slave, and returns their number. It is
// for a command made by cmdutil.ClientCommand that drains the slave or, with gone, gives it up.
func NameVolumes(cmd *cobra.Command, c *client.Client, slave offer.SlaveID, gone bool) (n int) {
	inv, out := surveyVolumes(cmd, c), cmd.ErrOrStderr()
	for _, v := range inv.Volumes {
		switch {
		case v.Slave != slave || v.State == volumeapi.Deleting:
			continue
		case gone:
			cmdutil.PrintNotice(out, "this gives up %v", v)
		case v.Set != nil && v.Number == 0:
			cmdutil.PrintNotice(out, "an instance of %s cannot move by itself, since its volumes are on %s; move it with: meros volumes move %s SLAVE", v.Owner, v.Hostname, v.ID)
		case v.Set == nil:
			cmdutil.PrintNotice(out, "%v stays there, and a task that needs it cannot move", v)
		}
		n++
	}
	if inv.MarathonErr != nil && (gone || n > 0) {
		cmdutil.PrintNotice(out, "warning: the slave may have further volumes: %s", cmdutil.OneLine(inv.MarathonErr))
	}
	return n
}

func describeGeneration(v *volumeapi.Volume) string {
	text := "-"
	if v.Generation > 0 {
		text = strconv.Itoa(v.Generation)
	}
	if v.Standing != "" {
		text += "," + string(v.Standing)
	}
	return text
}
