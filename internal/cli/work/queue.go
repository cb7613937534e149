package work

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/api/wording"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer/resource"
)

const maxQueueRows = 10_000 // the master's limit for one page

type queueFlags struct {
	framework, role string
	limit           int
}

// A QueueRow holds the fields of GET /queue that the table shows.
type QueueRow struct {
	ID            string                     `json:"id"`
	Framework     string                     `json:"framework_id"`
	FrameworkName string                     `json:"framework_name"`
	Role          string                     `json:"role"`
	State         string                     `json:"state"`
	Position      int                        `json:"position"`
	Priority      int                        `json:"priority"`
	Since         time.Time                  `json:"since"`
	Waiting       int                        `json:"waiting_units"`
	Needs         map[string]resource.Scalar `json:"needs"`
	HoldsQuota    bool                       `json:"holds_quota,omitempty"`
	Message       string                     `json:"message"`
}

func newQueue() *cobra.Command {
	f := &queueFlags{}
	cmd := cmdutil.ClientCommand("queue", "List the work that waits for resources, and why it waits", f.run)
	cmd.Long = `List the work that waits for resources, in the order in which the master serves it. Each row
says what the work lacks, when it is planned to start, and which tasks it would preempt. Paused jobs
are not in the queue, so their pauses follow the table.`
	cmdutil.AddJSON(cmd)
	cmd.Flags().StringVar(&f.framework, "framework", "", "only those of the framework with this id or `name`; by default of all")
	cmd.Flags().StringVar(&f.role, "role", "", "only those in this `role` or below; by default all")
	cmd.Flags().IntVar(&f.limit, "limit", 100, "show at most this `number` of rows; all by default without a terminal")
	return cmd
}

func (f *queueFlags) run(cmd *cobra.Command, c *client.Client, _ []string) error {
	if f.limit < 1 || f.limit > maxQueueRows {
		return cmdutil.BadFlag("limit", strconv.Itoa(f.limit), fmt.Sprint("must be from 1 to ", maxQueueRows))
	}
	framework, err := cmdutil.FrameworkID(cmd.Context(), c, f.framework)
	if err != nil {
		return err
	}
	f.limit = listLimit(cmd, f.limit, maxQueueRows)
	query := url.Values{"framework": {string(framework)}, "role": {f.role}, "limit": {strconv.Itoa(f.limit)}}
	var answer struct {
		Demands json.RawMessage
		Total   int
	}
	if err := c.Do(cmd.Context(), http.MethodGet, "/queue?"+query.Encode(), nil, &answer); err != nil {
		return err
	}
	if answer.Total > f.limit {
		if err := reportOmission(cmd, "the queue has %d rows, more than the --limit of %d", answer.Total, f.limit); err != nil {
			return err
		}
	}
	if cmdutil.WantsJSON(cmd) {
		return cmdutil.PrintJSON(cmd.OutOrStdout(), answer.Demands)
	}
	defer printPauses(cmd, c, framework)
	var demands []QueueRow
	if err := json.Unmarshal(answer.Demands, &demands); err != nil {
		return fmt.Errorf("read the queue: %w", err)
	}
	defer printLauncherHints(cmd, c, demands)
	var rows [][]string
	for _, d := range demands {
		position := "-"
		if d.Position > 0 {
			position = strconv.Itoa(d.Position)
		}
		rows = append(rows, []string{position, d.Framework + " " + d.FrameworkName, d.ID, d.Role, strconv.Itoa(d.Priority), strconv.Itoa(d.Waiting),
			cmdutil.Sorted(d.Needs).String(), max(0, time.Since(d.Since)).Round(time.Second).String(), d.State, wording.WithoutPlace(d.Message)})
	}
	return cmdutil.PrintTable(cmd.OutOrStdout(), "#\tFRAMEWORK\tID\tROLE\tPRIORITY\tTASKS\tNEEDS\tWAITED\tSTATE\tWHY", rows)
}

// printLauncherHints points to the launchers whose demands wait. They know reasons that the master does not.
func printLauncherHints(cmd *cobra.Command, c *client.Client, demands []QueueRow) {
	if len(demands) == 0 {
		return
	}
	launchers, _ := jobclient.Launchers(cmd.Context(), c) // only for notices
	for _, name := range launchers {
		if slices.ContainsFunc(demands, func(d QueueRow) bool { return d.FrameworkName == name }) {
			cmdutil.PrintNotice(cmd.ErrOrStderr(), "for each job's own reason, see meros batch --state waiting,blocked --launcher %s", cmdutil.ShellWord(name))
		}
	}
}
