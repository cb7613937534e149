package work

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/volumeapi"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/master/volumes"
)

func newVolumeRestore() *cobra.Command {
	var flags volumes.Options
	const long = `Replace a volume's content with the tar archive in FILE, which may be gzipped; - is standard input.
The archive is checked first, and then the instance stops until the restore is over. If the volume's slave
is gone, a new volume is created on another. A restore that fails leaves the old data whole. After one
that succeeds they are in the trash, for meros volumes recover.`
	cmd := volumeCommand("restore VOLUME FILE", "Replace a volume's content with a tar archive", long, false, func(inv *volumeList, v *volumeapi.Volume, named string, args []string) error {
		c := inv.newCall(v, flags, "restoring")
		if err := c.resolveTarget(inv.Masters); err != nil {
			return err
		}
		c.onStep(func(step volumes.Step) error {
			return c.confirm(args[0], named, fmt.Sprintf("This replaces all data of %v; %s", v, c.wayBack(step)))
		})
		return c.restoreFrom(args[1])
	})
	cmd.Flags().StringVar((*string)(&flags.To), "to", "", "the `slave` for the new volume, if the old one's is gone; by default any that fits")
	cmdutil.AddJSON(cmd)
	bindTargetFlags(cmd, &flags)
	cmdutil.AddConfirmationFlags(cmd)
	return cmd
}

func bindTargetFlags(cmd *cobra.Command, o *volumes.Options) {
	cmd.Flags().BoolVar(&o.AllowReclaimable, "reclaimable", false, "accept an ephemeral slave, or one that its provider may take back, with the data")
	cmd.Flags().BoolVar(&o.AllowAttributeLoss, "allow-attribute-loss", false, "accept a slave that drops ACLs and extended attributes, as those outside Linux do")
	cmd.Flags().BoolVar(&o.NumericOwner, "numeric-owner", false, "keep the numbers of owners and ignore their names; a move does so by itself for the files of a numeric user")
}

// resolveTarget turns the name in --to into an ID, unless the call will refuse that flag anyway.
func (c *volumeCall) resolveTarget(masters *client.Client) error {
	if c.options.To == "" || !c.v.NeedsTarget() {
		return nil
	}
	host, err := masters.FindSlave(c.cmd.Context(), string(c.options.To))
	c.options.To = host.ID
	return cmdutil.WithHint(err, "meros slaves")
}

func (c *volumeCall) restoreFrom(file string) error {
	in := c.cmd.InOrStdin()
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return err
		}
		defer f.Close()
		if st, err := f.Stat(); err == nil && st.IsDir() {
			return cmdutil.Usagef("restore: FILE %.200q: is a directory (allowed: a tar archive)", file)
		}
		in = f
	}

	result, err := c.conclude(c.Restore(c.cmd.Context(), c.v.ID, in, c.options))
	if errors.Is(err, volumes.ErrBadArchive) {
		return fmt.Errorf("nothing was changed: FILE %.200q: %w", file, err)
	} else if err != nil {
		return err
	}
	c.notice("restored volume %s on %s: %s", result.ID, result.Hostname, byteSize(result.Bytes))
	return c.printVolumeCopy(result)
}
