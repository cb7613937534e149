package cli

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/cli/cmdutil"
)

// withoutJSON has the commands that report nothing of their own, by the reason. Any other needs --json.
var withoutJSON = map[string]string{
	"serves":          "master, slave, dev, marathon, chronos",
	"prints its help": "acl, backup, slurm, snapshot, tenant",
	"passes on data":  "run, exec, attach, logs, fetch, batch history, ca pem",
	"only confirms what its exit status says": "acl remove, batch pause, batch resume, ca retire, ca revoke, ca rotate, context delete, " +
		"context set, context use, deactivate, delete, drain, gone, jobs delete, pool delete, reactivate, resume, " +
		"secret delete, slurm install, teardown, tenant allow, " +
		"volumes ack, volumes adopt, volumes delete, volumes purge, weight",
}

// eachCommand visits the commands that a user can run, with their paths below meros.
func eachCommand(visit func(path string, cmd *cobra.Command)) {
	cmdutil.EachCommand(NewRoot(), func(cmd *cobra.Command) {
		if cmd.HasParent() && cmd.IsAvailableCommand() {
			visit(strings.TrimPrefix(cmd.CommandPath(), "meros "), cmd)
		}
	})
}

func TestGrammar_ReportsTakeJSON(t *testing.T) {
	t.Parallel()
	var exempt, lacking []string
	for _, paths := range withoutJSON {
		exempt = append(exempt, strings.Split(paths, ", ")...)
	}
	eachCommand(func(path string, cmd *cobra.Command) {
		if cmd.Flag("json") == nil {
			lacking = append(lacking, path)
		}
	})
	assert.ElementsMatch(t, exempt, lacking)
}

func TestGrammar_ListsAnswerToList(t *testing.T) {
	t.Parallel()
	saysList := regexp.MustCompile(`(?i)\blist\b`)
	eachCommand(func(path string, cmd *cobra.Command) {
		isList := lists[path] != "" || saysList.MatchString(cmd.Short)
		if !isList || cmd.Parent().HasParent() {
			return
		}
		list, args, err := cmd.Root().Find([]string{path, "list"})
		require.NoError(t, err)
		assert.NoError(t, list.ValidateArgs(args), path)
		assert.NotNil(t, list.Flag("json"), path)
		if list == cmd { // a subcommand would hide a kind or a service that is called list
			assert.Contains(t, []string{"get", "services"}, path)
		}
	})
}

func TestGrammar_WaitsTakeTimeout(t *testing.T) {
	t.Parallel()
	eachCommand(func(path string, cmd *cobra.Command) {
		byFlag := slices.ContainsFunc([]string{"wait", "detach", "follow"}, func(name string) bool { return cmd.Flag(name) != nil })
		if byFlag || cmd.Name() == "wait" || path == "run" {
			_, err := cmd.Flags().GetDuration("timeout")
			assert.NoError(t, err, path)
		}
	})
}

// A command that takes a task asks the same services for its name as meros status does.
func TestGrammar_TasksGoByTheNamesOfStatus(t *testing.T) {
	t.Parallel()
	eachCommand(func(path string, cmd *cobra.Command) {
		if !strings.Contains(cmd.Use, "TASK") {
			return
		}
		for _, service := range []string{"marathon", "chronos", "launcher", "controller"} {
			assert.NotNil(t, cmd.Flag(service), "%s --%s", path, service)
		}
	})
}
