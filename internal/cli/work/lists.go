package work

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer/resource"
)

func newFrameworks() *cobra.Command {
	var all bool
	cmd := cmdutil.ClientCommand("frameworks", "List frameworks", func(cmd *cobra.Command, c *client.Client, _ []string) error {
		frameworks, err := c.Frameworks(cmd.Context())
		if err != nil {
			return err
		}
		frameworks = slices.DeleteFunc(frameworks, func(f client.Framework) bool { return f.Completed && !all })
		return cmdutil.PrintList(cmd, frameworks, "FRAMEWORK\tNAME\tSTATE\tROLES\tTASKS\tPRINCIPAL\tURL", func(f client.Framework) []string {
			return []string{string(f.ID), f.Name, frameworkState(f), strings.Join(f.Roles, ","), strconv.Itoa(f.Tasks), cmdutil.OrDash(f.Principal), cmdutil.OrDash(f.WebURL)}
		})
	})
	cmdutil.AddJSON(cmd)
	cmd.Flags().BoolVarP(&all, "all", "a", false, "include recently completed frameworks")
	return cmd
}

func frameworkState(f client.Framework) string {
	switch {
	case f.Completed:
		return "completed"
	case f.Connected:
		return "connected"
	}
	return "disconnected"
}

func newSlaves() *cobra.Command {
	cmd := cmdutil.ClientCommand("slaves", "List slaves, with their used and total resources", func(cmd *cobra.Command, c *client.Client, _ []string) error {
		slaves, err := c.Slaves(cmd.Context())
		if err != nil {
			return err
		}
		names := shownResources(slaves...)
		columns := strings.ToUpper(strings.ReplaceAll(strings.Join(names, "\t"), "_", "-"))
		heading := "SLAVE\tHOST\tSTATE\tTASKS\t" + columns + "\tLACKS"
		anyReserved := slices.ContainsFunc(slaves, func(s client.Slave) bool { return len(s.Reserved) > 0 })
		if anyReserved {
			heading += "\tRESERVED"
		}
		return cmdutil.PrintList(cmd, slaves, heading, func(s client.Slave) []string {
			row := []string{string(s.ID), s.Hostname, slaveState(s), strconv.Itoa(s.Tasks)}
			for _, name := range names {
				row = append(row, amount(name, s.Used.Scalar(name))+"/"+amount(name, s.Resources.Scalar(name)))
			}
			row = append(row, cmdutil.OrDash(strings.Join(s.Lacks, ",")))
			if anyReserved {
				row = append(row, reservedText(s))
			}
			return row
		})
	})
	cmdutil.AddJSON(cmd)
	return cmd
}

func reservedText(s client.Slave) string {
	var parts []string
	for _, role := range slices.Sorted(maps.Keys(s.Reserved)) {
		parts = append(parts, role+"="+amountsText(s.Reserved[role]))
	}
	return cmdutil.OrDash(strings.Join(parts, " "))
}

func slaveState(s client.Slave) string {
	switch {
	case s.State == "gone":
	case s.Drained:
		return s.State + ", drained"
	case s.Draining:
		return s.State + ", draining"
	case s.Deactivated:
		return s.State + ", deactivated"
	}
	return s.State
}

var commonResources = []string{"cpus", "mem", "disk", "gpus"}

var withGPUShares = slices.Concat(commonResources, []string{resource.GPUShares})

// shownResources has GPU shares only if one of the slaves offers them.
func shownResources(slaves ...client.Slave) []string {
	if slices.ContainsFunc(slaves, func(s client.Slave) bool { return s.Resources.Scalar(resource.GPUShares) > 0 }) {
		return withGPUShares
	}
	return commonResources
}

// amount formats a scalar resource. Memory and disk are counted in MB, and get a unit.
func amount(name string, n float64) string {
	if n == 0 || name != "mem" && name != "disk" {
		return strconv.FormatFloat(math.Round(n*1000)/1000, 'f', -1, 64)
	}
	units := "MGTP"
	for ; n >= 1024 && len(units) > 1; units = units[1:] {
		n /= 1024
	}
	return strconv.FormatFloat(math.Round(n*10)/10, 'f', -1, 64) + units[:1]
}

// amountsText writes resources as the flags take them, leaving out those that are zero.
func amountsText(a client.Amounts) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(a)) {
		if n, scalar := a[name].(float64); !scalar {
			parts = append(parts, fmt.Sprint(name, ":", a[name]))
		} else if n != 0 {
			parts = append(parts, name+":"+strconv.FormatFloat(n, 'f', -1, 64))
		}
	}
	return cmdutil.OrDash(strings.Join(parts, ";"))
}

// readRoles is Client.Roles, and also returns what counts against each role's quota.
func readRoles(ctx context.Context, c *client.Client) ([]client.Role, map[string]map[string]resource.Scalar, error) {
	var answer struct {
		Roles []struct {
			client.Role
			Quota struct{ Consumed map[string]resource.Scalar }
		}
	}
	err := c.Do(ctx, http.MethodGet, "/roles", nil, &answer)

	roles := []client.Role{}
	consumed := map[string]map[string]resource.Scalar{}
	for _, r := range answer.Roles {
		roles = append(roles, r.Role)
		consumed[r.Name] = r.Quota.Consumed
	}
	return roles, consumed, err
}

// limitText writes a role's limit, and the amounts that are above it.
func limitText(limit, consumed map[string]resource.Scalar) string {
	above := map[string]resource.Scalar{}
	for name, most := range limit {
		if consumed[name] > most {
			above[name] = consumed[name]
		}
	}

	text := cmdutil.OrDash(cmdutil.Sorted(limit).String())
	if len(above) > 0 {
		text += " (exceeded: " + cmdutil.Sorted(above).String() + ")"
	}
	return text
}

func newRoles() *cobra.Command {
	cmd := cmdutil.ClientCommand("roles", "List roles, with their weights, quotas and use", func(cmd *cobra.Command, c *client.Client, _ []string) error {
		roles, consumed, err := readRoles(cmd.Context(), c)
		if err != nil {
			return err
		}
		heading := "ROLE\tWEIGHT\tFRAMEWORKS\tUSED\tGUARANTEE\tLIMIT\tPREEMPT"
		anyReserved := slices.ContainsFunc(roles, func(r client.Role) bool { return amountsText(r.Reserved) != "-" })
		if anyReserved {
			heading += "\tRESERVED"
		}
		return cmdutil.PrintList(cmd, roles, heading, func(r client.Role) []string {
			row := []string{r.Name, r.Weight.String(), strconv.Itoa(len(r.Frameworks)), amountsText(cmdutil.UsedBelow(roles, r.Name)),
				cmdutil.OrDash(cmdutil.Sorted(r.Guarantee).String()), limitText(r.Limit, consumed[r.Name]), r.Preempt.String()}
			if anyReserved {
				row = append(row, amountsText(r.Reserved))
			}
			return row
		})
	})
	cmdutil.AddJSON(cmd)
	return cmd
}

func newEvents() *cobra.Command {
	var follow bool
	var limit int
	cmd := cmdutil.ClientCommand("events", "Show what happened recently to slaves, frameworks and tasks", func(cmd *cobra.Command, c *client.Client, _ []string) error {
		if limit < 0 || limit > client.MaxEvents {
			return cmdutil.BadFlag("limit", strconv.Itoa(limit), fmt.Sprint("must be from 0 to ", client.MaxEvents))
		}
		out := &checkedWriter{out: cmd.OutOrStdout()}
		show := func(e client.Event) error {
			if cmdutil.WantsJSON(cmd) {
				line, err := json.Marshal(e)
				return cmp.Or(err, cmdutil.WriteJSON(out, line))
			}
			cmdutil.PrintLine(out, "%s", eventLine(e))
			return out.err
		}
		if follow {
			err := c.FollowEvents(cmd.Context(), limit, show)
			return cmp.Or(cmdutil.Interrupted(cmd.Context()), err)
		}
		events, err := c.Events(cmd.Context(), limit)
		if err == nil && cmdutil.WantsJSON(cmd) {
			return cmdutil.PrintJSON(out, events)
		}
		for _, e := range events {
			err = cmp.Or(err, show(e))
		}
		return err
	})
	cmd.Long = `Show the leading master's recent decisions and the last status of each task, oldest first. With
--follow, keep printing new events, also across a failover; --json then prints one object a line.`
	cmdutil.AddJSON(cmd)
	cmd.Flags().BoolVarP(&follow, "follow", "f", false, "keep printing new events")
	cmd.Flags().IntVar(&limit, "limit", 50, "show at most this `number` of past events")
	cmdutil.AddCommandTimeout(cmd, "follow", "later events are not shown")
	return cmd
}

func eventLine(e client.Event) string {
	line := fmt.Sprintf("%s  %-22s", e.Time.Local().Format(time.DateTime), cmp.Or(e.State, e.Event))
	for _, field := range [][2]string{{"task", string(e.Task)}, {"name", e.TaskName}, {"framework", string(e.Framework)}, {"slave", string(e.Slave)},
		{"reason", e.Reason}, {"text", e.Text}} {
		if strings.ContainsAny(field[1], ` "=`) {
			field[1] = strconv.Quote(field[1])
		}
		if field[1] != "" {
			line += " " + field[0] + "=" + field[1]
		}
	}
	return strings.TrimRight(line, " ")
}
