package cli

import (
	"fmt"
	"runtime"
	"slices"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/cli/admin"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/cli/server"
	"github.com/meros-project/meros/internal/cli/slurm"
	"github.com/meros-project/meros/internal/cli/work"
)

func NewRoot() *cobra.Command {
	root := &cobra.Command{
		Use:   "meros",
		Short: "Run a resource-scheduling cluster: masters, slaves, and tasks on them",
		Long: `Meros runs a cluster. Masters offer the slaves' resources to frameworks, frameworks decide what to
run, and slaves run it.

Start with:
  meros dev                                     run a whole cluster in this terminal
  meros run --cpus 1 --mem 64 -- echo hello     run a command on it, from another terminal
  meros status                                  see how it is doing`,
		Version:       cmdutil.Build(),
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          cmdutil.NoArgs,
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error {
			if cmdutil.IsServer(cmd) {
				return cmdutil.ApplyConfigFile(cmd)
			}
			return cmdutil.ApplyConnectionSettings(cmd)
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.SetVersionTemplate("{{.Name}} {{.Version}}\n")
	root.SetFlagErrorFunc(cmdutil.ExplainFlagError)
	root.AddCommand(newVersion(), slurm.NewCommand())
	root.AddCommand(slices.Concat(server.Commands(), admin.Commands(), work.Commands())...)
	files := work.NewFiles()
	files.AddCommand(server.NewFilesMove())
	root.AddCommand(files)
	for _, cmd := range root.Commands() {
		if cmdutil.IsServer(cmd) {
			cmdutil.AddConfigFlag(cmd)
		}
	}
	cmdutil.AcceptSizeUnits(root)
	groupCommands(root)
	cmdutil.SuggestCommands(root)
	work.CompleteNames(root)
	groupFlags(root)
	return root
}

func newVersion() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  cmdutil.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmdutil.WantsJSON(cmd) {
				return cmdutil.PrintJSON(cmd.OutOrStdout(), map[string]string{"version": cmdutil.Version(), "go": runtime.Version(), "os": runtime.GOOS, "arch": runtime.GOARCH})
			}
			_, err := fmt.Fprintln(cmd.OutOrStdout(), "meros", cmdutil.Build())
			return err
		},
	}
	cmdutil.AddJSON(cmd)
	return cmd
}
