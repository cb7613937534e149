package admin

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

type quotaFlags struct {
	guarantee, limit, preempt string
	defaultTime, maxTime      string
	force                     bool
}

func newQuota() *cobra.Command {
	f := &quotaFlags{}
	cmd := cmdutil.ClientCommand("quota [ROLE]", "Show or set a role's guarantee, limit, preemption and time limits", f.run)
	cmd.Long = `Show or set a role's guarantee and limit, summed over all slaves: a number of cpus, and MB of mem
and disk. A setting that is not given stays as it is.

  meros quota web                                            show it
  meros quota                                                show those of all roles
  meros quota web --guarantee 'cpus:8;mem:4096' --limit cpus:16
  meros quota web --preempt                                  kill others' tasks to get the guarantee
  meros quota web --preempt=share                            and also the fair share
  meros quota batch --default-time 1h --max-time 24h         limit how long its tasks run
  meros quota web --guarantee none --limit none              remove the quota`
	cmd.Flags().StringVar(&f.guarantee, "guarantee", "", "`RESOURCES` guaranteed to the role, or none; unchanged by default")
	cmd.Flags().StringVar(&f.limit, "limit", "", "`RESOURCES` that the role may have at most, or none; kinds that are not named have no limit; unchanged by default")
	cmd.Flags().StringVar(&f.preempt, "preempt", "", "`what` the role's demands may reclaim by preemption: guarantee, share or none; unchanged by default")
	cmd.Flags().Lookup("preempt").NoOptDefVal = offer.PreemptGuarantee.String()
	cmd.Flags().StringVar(&f.defaultTime, "default-time", "", "time limit for new tasks that have none, except services: a `duration`, or none; unchanged by default")
	cmd.Flags().StringVar(&f.maxTime, "max-time", "", "longest time limit of new tasks, services included: a `duration`, or none; unchanged by default")
	cmd.Flags().BoolVar(&f.force, "force", false, "set the quota even if the cluster is too small for it, it conflicts with other roles' quotas, or the role already has more")
	cmdutil.AddJSON(cmd)
	return cmd
}

// run shows the quota, or sets the parts of it that the flags give.
func (f *quotaFlags) run(cmd *cobra.Command, c *client.Client, args []string) (err error) {
	changed, ctx := cmd.Flags().Changed, cmd.Context()
	sets := slices.ContainsFunc([]string{"guarantee", "limit", "preempt", "default-time", "max-time"}, changed)
	if sets && len(args) == 0 {
		return cmdutil.Usagef("quota: name the ROLE to change")
	}
	quota := client.Quota{Force: f.force}
	if changed("guarantee") {
		if quota.Guarantee, err = parseAmounts("guarantee", f.guarantee); err != nil {
			return err
		}
	}
	if changed("limit") {
		if quota.Limit, err = parseAmounts("limit", f.limit); err != nil {
			return err
		}
	}
	var preempt offer.PreemptMode
	if changed("preempt") && preempt.UnmarshalText([]byte(f.preempt)) != nil {
		return cmdutil.BadFlag("preempt", f.preempt, "must be guarantee, share or none")
	}
	roles, err := c.Roles(ctx)
	if err != nil {
		return err
	}
	if len(args) == 0 {
		return cmdutil.PrintList(cmd, roles, quotaHeading, quotaCells)
	}
	role := client.Role{Name: args[0], Weight: 1000}
	if i := slices.IndexFunc(roles, func(r client.Role) bool { return r.Name == role.Name }); i >= 0 {
		role = roles[i]
	} else if role.Name == "list" && !sets {
		return cmdutil.Usagef("there is no role named list; meros quota alone shows all roles")
	}
	if !changed("guarantee") {
		quota.Guarantee = cmdutil.Sorted(role.Guarantee)
	}
	if !changed("limit") {
		quota.Limit = cmdutil.Sorted(role.Limit)
	}
	var times offer.TimeLimits
	if times.Default, err = parseTimeLimit("default-time", f.defaultTime, role.DefaultTime, changed("default-time")); err != nil {
		return err
	}
	if times.Max, err = parseTimeLimit("max-time", f.maxTime, role.MaxTime, changed("max-time")); err != nil {
		return err
	}
	timed := changed("default-time") || changed("max-time")
	if timed && times.Max > 0 && times.Default > times.Max {
		return cmdutil.BadFlag("default-time", times.Default.String(), "must be at most the role's --max-time of "+times.Max.String())
	}
	switch {
	case changed("guarantee") || changed("limit"):
		err = c.SetQuota(ctx, role.Name, quota)
	case !sets:
		return printQuota(cmd, role, cmdutil.TimeLimitsOf(roles, role.Name))
	}
	if err == nil && changed("preempt") {
		err = c.SetPreempt(ctx, role.Name, preempt)
	}
	if err == nil && timed {
		err = c.SetTimeLimits(ctx, role.Name, times)
	}
	return err
}

// parseTimeLimit reads the value of a flag if it was given, and otherwise the role's present limit.
func parseTimeLimit(flag, text, present string, given bool) (time.Duration, error) {
	if !given {
		text = cmp.Or(present, "none")
	}
	if strings.EqualFold(text, "none") {
		return 0, nil
	}
	d, err := time.ParseDuration(strings.ToLower(text))
	if err != nil || d < time.Second || d > offer.MaxDemandTime {
		return 0, cmdutil.BadFlag(flag, text, "must be a duration from 1s to 100 years, as in 90m or 24h, or none")
	}
	return d, nil
}

const quotaHeading = "ROLE\tGUARANTEE\tLIMIT"

func quotaCells(role client.Role) []string {
	return []string{role.Name, cmp.Or(cmdutil.Sorted(role.Guarantee).String(), "none"), cmp.Or(cmdutil.Sorted(role.Limit).String(), "none")}
}

func printQuota(cmd *cobra.Command, role client.Role, times cmdutil.TimeLimits) error {
	if cmdutil.WantsJSON(cmd) {
		return cmdutil.PrintJSON(cmd.OutOrStdout(), struct {
			client.Role
			cmdutil.TimeLimits
		}{role, times})
	}
	heading, row := quotaHeading, quotaCells(role)
	if role.Preempt != offer.PreemptNone {
		heading, row = heading+"\tPREEMPT", append(row, role.Preempt.String())
	}
	if times != (cmdutil.TimeLimits{}) {
		heading, row = heading+"\tDEFAULT TIME\tMAX TIME", append(row, times.Default.TextFor(role.Name), times.Max.TextFor(role.Name))
	}
	return cmdutil.PrintTable(cmd.OutOrStdout(), heading, [][]string{row})
}

// parseAmounts reads the value of a flag of quota. Zero is an amount: a role with that limit gets nothing.
func parseAmounts(flag, text string) (resource.Quantities, error) {
	if text == "none" {
		return nil, nil
	}
	amounts := map[string]resource.Scalar{}
	for _, part := range strings.Split(text, ";") {
		name, number, _ := strings.Cut(part, ":")
		n, err := cmdutil.ParseAmount(number)
		if _, twice := amounts[name]; err != nil || name == "" || twice {
			return nil, cmdutil.BadFlag(flag, text, "must be amounts as in 'cpus:8;mem:4096', or none")
		}
		amounts[name] = n
	}
	return cmdutil.Sorted(amounts), nil
}
