package slurm

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/cli/cmdutil"
)

// NewCommand returns meros slurm.
func NewCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "slurm", Short: "Run scripts and tools that were written for Slurm", Args: cmdutil.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() }}
	cmd.AddCommand(&cobra.Command{
		Use:   "install DIR",
		Short: "Make Slurm's commands in a directory, as links to this program",
		Long: "Make Slurm's commands in a directory, as links to this program:\n" + strings.Join(names, ", ") + `.

They find the cluster as meros does, by the current context or by MEROS_MASTER and the like.
If DIR has one of these names, and it is not a link to meros, nothing is changed.`,
		Example: "  meros slurm install ~/.local/bin",
		Args:    cmdutil.ArgsOfUse,
		RunE: func(cmd *cobra.Command, args []string) error {
			program, err := os.Executable()
			if err == nil {
				err = install(args[0], program)
			}
			if err == nil {
				cmdutil.PrintLine(cmd.OutOrStdout(), "Made %s in %s. Put that directory on your PATH.", strings.Join(names, ", "), args[0])
			}
			return err
		},
	})
	return cmd
}

// install links the commands in dir to program. It replaces links to any other meros, such as an
// earlier release.
func install(dir, program string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	var stale, missing []string
	for _, name := range names {
		path := filepath.Join(dir, name)
		switch target, err := os.Readlink(path); {
		case errors.Is(err, fs.ErrNotExist):
		case err == nil && target == program:
			continue
		case err == nil && (filepath.Base(target) == "meros" || filepath.Base(target) == filepath.Base(program)):
			stale = append(stale, path)
		case errors.Is(err, fs.ErrPermission):
			return err
		default:
			return fmt.Errorf("%s exists and is not a link to meros: remove it, or choose another directory", path)
		}
		missing = append(missing, path)
	}
	for _, path := range stale {
		if err := os.Remove(path); err != nil {
			return err
		}
	}
	for _, path := range missing {
		if err := os.Symlink(program, path); err != nil {
			return err
		}
	}
	return nil
}
