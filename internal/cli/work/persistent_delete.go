package work

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/volumeapi"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/volumes"
)

func newVolumeDelete() *cobra.Command {
	const long = `Destroy a volume and its data. For a Marathon app this destroys all volumes of the instance, which
restarts on empty ones. The data wait in the trash, for meros volumes recover or meros volumes purge.`
	cmd := volumeCommand("delete VOLUME", "Destroy a volume and its data", long, true, deleteVolume)
	cmdutil.AddConfirmationFlags(cmd)
	return cmd
}

func deleteVolume(inv *volumeList, v *volumeapi.Volume, named string, args []string) error {
	what := v.String()
	if v.Set != nil && len(v.Set.Paths) > 1 {
		what += fmt.Sprintf(" and the other volumes of its instance, %q in all", v.Set.Paths)
	}
	c := inv.newCall(v, volumes.Options{EndWait: v.AwaitedByObject()}, "")
	abbreviated := args[0] != named && "/"+args[0] != named
	c.onStep(func(step volumes.Step) error {
		switch {
		case !c.options.EndWait:
			what += "; " + c.wayBack(step)
			return c.confirm(args[0], named, "This destroys "+what)
		case cmdutil.IsDryRun(inv.cmd), abbreviated:
			return c.confirm(args[0], named, fmt.Sprintf("This ends the wait for the data of %v", v))
		}
		return nil
	})

	if _, err := c.conclude(c.Delete(inv.cmd.Context(), v.ID, c.options)); err != nil {
		return err
	}
	if c.options.EndWait {
		c.notice("%v no longer awaits data; its task gets it empty, unless you have filled it", v)
	} else {
		c.notice("deleted %s", what)
	}
	return nil
}
