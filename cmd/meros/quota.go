package main

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

type quotaFlags struct {
	guarantee, limit, preempt string
	force                     bool
}

func newQuota() *cobra.Command {
	f := &quotaFlags{}
	cmd := clientCommand("quota ROLE", "Show or set a role's guarantee, limit and preemption", f.run)
	cmd.Long = `Show or set a role's guarantee and limit, summed over all slaves: a number of cpus, and MB of mem
and disk. A setting that is not given stays as it is.

  meros quota web                                            show it
  meros quota web --guarantee 'cpus:8;mem:4096' --limit cpus:16
  meros quota web --preempt                                  kill others' tasks to get the guarantee
  meros quota web --preempt=share                            and also the fair share
  meros quota web --guarantee none --limit none              remove the quota`
	cmd.Flags().StringVar(&f.guarantee, "guarantee", "", "`RESOURCES` guaranteed to the role, or none; unchanged by default")
	cmd.Flags().StringVar(&f.limit, "limit", "", "`RESOURCES` that the role may have at most, or none; kinds that are not named have no limit; unchanged by default")
	cmd.Flags().StringVar(&f.preempt, "preempt", "", "`what` the role's demands may reclaim by preemption: guarantee, share or none; unchanged by default")
	cmd.Flags().Lookup("preempt").NoOptDefVal = offer.PreemptGuarantee.String()
	cmd.Flags().BoolVar(&f.force, "force", false, "set the quota even if the cluster is too small for it, it conflicts with other roles' quotas, or the role already has more")
	addJSON(cmd)
	return cmd
}

// run shows the quota, or sets the parts of it that the flags give.
func (f *quotaFlags) run(cmd *cobra.Command, c *client.Client, args []string) (err error) {
	changed, ctx := cmd.Flags().Changed, cmd.Context()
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
		return badFlag("preempt", f.preempt, "must be guarantee, share or none")
	}
	roles, err := c.Roles(ctx)
	if err != nil {
		return err
	}
	role := client.Role{Name: args[0], Weight: 1000}
	if i := slices.IndexFunc(roles, func(r client.Role) bool { return r.Name == role.Name }); i >= 0 {
		role = roles[i]
	}
	if !changed("guarantee") {
		quota.Guarantee = sorted(role.Guarantee)
	}
	if !changed("limit") {
		quota.Limit = sorted(role.Limit)
	}
	switch {
	case changed("guarantee") || changed("limit"):
		err = c.SetQuota(ctx, role.Name, quota)
	case !changed("preempt"):
		return printQuota(cmd, role)
	}
	if err == nil && changed("preempt") {
		err = c.SetPreempt(ctx, role.Name, preempt)
	}
	return err
}

func printQuota(cmd *cobra.Command, role client.Role) error {
	if wantsJSON(cmd) {
		return printJSON(cmd.OutOrStdout(), role)
	}
	heading, row := "ROLE\tGUARANTEE\tLIMIT", []string{role.Name, cmp.Or(sorted(role.Guarantee).String(), "none"), cmp.Or(sorted(role.Limit).String(), "none")}
	if role.Preempt != offer.PreemptNone {
		heading, row = heading+"\tPREEMPT", append(row, role.Preempt.String())
	}
	return printTable(cmd.OutOrStdout(), heading, [][]string{row})
}

// parseAmounts reads the value of a flag of quota. Zero is an amount: a role with that limit gets nothing.
func parseAmounts(flag, text string) (resource.Quantities, error) {
	if text == "none" {
		return nil, nil
	}
	amounts := map[string]resource.Scalar{}
	for _, part := range strings.Split(text, ";") {
		name, number, _ := strings.Cut(part, ":")
		n, err := resource.ParseScalar(number)
		if _, twice := amounts[name]; err != nil || name == "" || twice {
			return nil, badFlag(flag, text, "must be amounts as in 'cpus:8;mem:4096', or none")
		}
		amounts[name] = n
	}
	return sorted(amounts), nil
}

func sorted(amounts map[string]resource.Scalar) (q resource.Quantities) {
	for _, name := range slices.Sorted(maps.Keys(amounts)) {
		q = append(q, resource.Quantity{Name: name, Amount: amounts[name]})
	}
	return q
}
