package cli

import (
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/meros-project/meros/internal/cli/cmdutil"
)

// lists are the commands that print a list when they have no subcommand, with what they list.
var lists = map[string]string{
	"apps": "apps and pods", "ca": "certificates", "context": "contexts", "events": "recent events",
	"frameworks": "frameworks", "jobs": "Chronos' jobs", "members": "masters and slaves", "pool": "pools",
	"queue": "the demands that wait", "roles": "roles", "slaves": "slaves", "tasks": "tasks", "token": "tokens",
	"usage": "the use of each role", "volumes": "persistent volumes",
}

// membersChanges are the flags with which meros members does more than list.
var membersChanges = []string{"add", "id", "non-voter", "remove", "transfer", "token", "token-life"}

// addList gives one of the lists the subcommand list, which does the same.
func addList(cmd *cobra.Command) {
	what, isList := lists[cmd.Name()]
	if !isList {
		return
	}
	list := &cobra.Command{Use: "list", Short: "List " + what + ", as meros " + cmd.Name() + " does", Args: cmdutil.NoArgs, RunE: cmd.RunE}
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if cmd.Name() != "members" || !slices.Contains(membersChanges, f.Name) {
			list.Flags().AddFlag(f)
		}
	})
	cmd.AddCommand(list)
}
