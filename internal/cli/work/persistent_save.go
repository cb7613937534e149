package work

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/volumeapi"
	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/volumes"
)

func newVolumeSave() *cobra.Command {
	var flags volumes.Options
	const long = `Write a volume to FILE as a tar archive; - is standard output. The files of a running database do
not fit together, so a volume in use needs --stop or --live. An operator may also name an entry of the trash.`
	cmd := volumeCommand("save VOLUME FILE", "Write a volume as a tar archive", long, false, func(inv *volumeList, v *volumeapi.Volume, _ string, args []string) error {
		what := fmt.Stringer(v)
		if inv.entry != nil {
			what = inv.entry
		}
		return inv.newCall(v, flags, "saving").saveTo(args[1], what)
	})
	cmdutil.AddJSON(cmd)
	cmd.Flags().BoolVar(&flags.Stop, "stop", false, "stop the instance during the save, so that the archive is consistent")
	cmd.Flags().BoolVar(&flags.AllowInUse, "live", false, "copy the files while the instance runs, although they may not fit together")
	return cmd
}

func (c *volumeCall) saveTo(file string, what fmt.Stringer) (err error) {
	if c.options.Stop && c.options.AllowInUse {
		return cmdutil.Usagef("save: --stop and --live exclude each other")
	}

	var result volumes.Result
	write := func(w io.Writer) (err error) {
		result, err = c.conclude(c.Save(c.cmd.Context(), c.v.ID, w, c.options))
		return err
	}
	switch out := c.cmd.OutOrStdout(); {
	case file != "-":
		err = writeWhole(file, write)
	case cmdutil.WantsJSON(c.cmd):
		err = cmdutil.Usagef("save: the archive and --json cannot share standard output: name a file")
	case cmdutil.TerminalWidth(out) > 0:
		err = cmdutil.Usagef("save: standard output is a terminal: redirect it, or name a file")
	default:
		err = write(out)
	}
	if err != nil {
		return err
	}

	c.notice("saved %v: %s", what, byteSize(result.Bytes))
	return c.printVolumeCopy(result)
}

// writeWhole gives a regular file its name only when write has succeeded, so a failed save keeps an
// earlier one.
func writeWhole(name string, write func(io.Writer) error) error {
	if st, err := os.Stat(name); err == nil && !st.Mode().IsRegular() {
		f, err := os.OpenFile(name, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		return errors.Join(write(f), f.Close())
	}
	if real, err := filepath.EvalSymlinks(name); err == nil {
		name = real
	}
	created := false
	options := osfile.ReplaceOptions{Temp: filepath.Join(filepath.Dir(name), ".meros-save-"), Unique: true}
	err := osfile.Replace(name, options, func(f *os.File) error {
		created = true
		return write(f)
	})
	if !created { // the temporary name would mean nothing to the user
		return fmt.Errorf("create %s: %w", name, errors.Unwrap(err))
	}
	return err
}
