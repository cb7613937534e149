package work

import (
	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/volumeapi"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/volumes"
)

func newVolumeMove() *cobra.Command {
	var flags volumes.Options
	const long = `Move an instance of a Marathon app, with all of its volumes, to another slave. It stops once that slave
has room, and starts there when the copy is on disk. A move that fails leaves it on its old volumes.`
	cmd := volumeCommand("move VOLUME SLAVE", "Move an instance and its volumes to another slave", long, true, func(inv *volumeList, v *volumeapi.Volume, _ string, args []string) error {
		to, err := inv.Masters.FindSlave(inv.cmd.Context(), args[1])
		if err != nil {
			return err
		}
		c := inv.newCall(v, flags, "")
		c.copying = func(path string) string { return "moving " + path }
		result, err := c.conclude(c.Move(inv.cmd.Context(), v.ID, to.ID, c.options))
		if err != nil {
			return err
		}

		if result.ID == v.ID {
			c.notice("%v is there already", v)
		} else {
			c.notice("moved the instance of %s from %s to %s: %s; its volume is now %s", v.Owner, v.Hostname, to.Hostname, byteSize(result.Bytes), result.ID)
		}
		return c.printVolumeCopy(result)
	})
	cmd.Flags().BoolVar(&flags.Stop, "stop", false, "stop the instance first, if its own constraints keep the new volumes from being placed")
	cmdutil.AddJSON(cmd)
	bindTargetFlags(cmd, &flags)
	return cmd
}
