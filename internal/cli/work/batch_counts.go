package work

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/cli/cmdutil"
)

func newBatchCounts() *cobra.Command {
	const short = "Count the jobs of each name, with parked calls and the versions of open workflows"
	cmd := batchCommand("counts [NAME...]", short, func(cmd *cobra.Command, jobs *jobclient.Client, names []string) error {
		counts, err := jobs.Count(cmd.Context(), job.Filter{Names: names})
		if err != nil {
			return err
		}
		return cmdutil.PrintList(cmd, counts, "NAME\tOPEN\tPARKED\tSUCCEEDED\tFAILED\tCANCELLED\tOPEN BY VERSION", countRow)
	})
	cmdutil.AddJSON(cmd)
	return cmd
}

func countRow(c job.Count) []string {
	open := 0
	for state, n := range c.States {
		if !state.Ended() {
			open += n
		}
	}
	row := []string{cmdutil.OrDash(c.Name)}
	for _, n := range []int{open, c.Parked, c.States[job.Succeeded], c.States[job.Failed], c.States[job.Cancelled]} {
		row = append(row, strconv.Itoa(n))
	}
	var versions []string
	for _, v := range slices.Sorted(maps.Keys(c.Versions)) {
		versions = append(versions, fmt.Sprintf("v%d: %d", v, c.Versions[v]))
	}
	return append(row, cmdutil.OrDash(strings.Join(versions, ", ")))
}
