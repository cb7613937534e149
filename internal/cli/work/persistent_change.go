package work

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/volumeapi"
	"github.com/meros-project/meros/internal/cli/cmdutil"
)

// afterInterruption is what an interrupted command leaves behind.
var afterInterruption = map[string]string{
	"save":    "no whole archive was written",
	"restore": "the volume keeps its old data, unless all of the archive had been sent",
	"recover": "no data are lost; meros volumes shows whether the entry is still in the trash",
	"move":    "no data are lost; meros volumes shows where they are",
	"adopt":   "meros volumes shows whether the volume is still orphaned",
	"delete":  "meros volumes shows whether the volume is still there",
}

// volumeCommand returns a command whose first argument names a volume. Named is that name in full.
func volumeCommand(use, short, long string, whole bool, run func(inv *volumeList, v *volumeapi.Volume, named string, args []string) error) *cobra.Command {
	cmd := restCommand(use, short, []string{marathonName}, func(cmd *cobra.Command, s *restSession, args []string) error {
		inv, err := findVolumes(cmd.Context(), cmd, s)
		if err != nil {
			return err
		}
		v, named, err := inv.find(args[0], whole)
		if err != nil && cmd.Name() == "save" && strings.HasPrefix(args[0], volumeapi.EntryPrefix) {
			v = &volumeapi.Volume{ID: args[0]}
			inv.entry, err = inv.findEntry(args[0])
		}
		switch {
		case err != nil && cmd.Name() == "recover":
			inv.offerEntriesOf(args[0])
			return fmt.Errorf("%w; VOLUME receives the data, so run meros apply --await-data FILE first, or name its successor", err)
		case err != nil:
			return err
		case inv.MarathonErr != nil && (cmd.Name() != "save" || cmd.Flags().Changed("stop")):
			return inv.MarathonErr
		case v.Transient():
			return v.CheckSettled()
		}

		err = run(inv, v, named, args)
		if errors.Is(err, errDryRun) {
			return nil
		}
		if err != nil && cmd.Context().Err() != nil {
			cmdutil.PrintNotice(cmd.ErrOrStderr(), "interrupted: %s", afterInterruption[cmd.Name()])
			return cmdutil.Interrupted(cmd.Context())
		}
		return err
	})
	cmd.Long = long + "\n\nVOLUME is a volume's ID, or the name of an app or an object that has only one."
	cmdutil.AddCommandTimeout(cmd, "", "that acts as an interrupt does")
	return cmd
}
