package main

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

type quotaFlags struct {
	guarantee, limit, preempt string
	force                     bool
}

func newQuota() *cobra.Command {
	f := &quotaFlags{}
	cmd := operation("quota ROLE", "Show or set a role's guarantee, limit and preemption", f.run)
	cmd.Long = `Show or set a role's guarantee and limit, summed over all slaves: a number of cpus, and MB of mem
and disk. A setting that is not given stays as it is.

  meros quota web                                            show it
  meros quota web --guarantee 'cpus:8;mem:4096' --limit cpus:16
  meros quota web --preempt                                  kill others' tasks to get the guarantee
  meros quota web --preempt=share                            and also the fair share
  meros quota web --guarantee none --limit none              remove the quota`
	cmd.Flags().StringVar(&f.guarantee, "guarantee", "", "`RESOURCES` that are kept for the role, or none; unchanged by default")
	cmd.Flags().StringVar(&f.limit, "limit", "", "`RESOURCES` that the role may have at most, or none; kinds that are not named have no limit; unchanged by default")
	cmd.Flags().StringVar(&f.preempt, "preempt", "", "`what` the role's demands may reclaim by preemption: guarantee, share or none; unchanged by default")
	cmd.Flags().Lookup("preempt").NoOptDefVal = offer.PreemptGuarantee.String()
	cmd.Flags().BoolVar(&f.force, "force", false, "set the quota even if the cluster is too small for it, it conflicts with other roles' quotas, or the role already has more")
	return cmd
}

// run shows the quota or sets it, and returns the change of the preempt mode, if there is one.
func (f *quotaFlags) run(cmd *cobra.Command, masters *masterFlags, args []string) (preempt message.Operate, err error) {
	changed := cmd.Flags().Changed
	quota := message.Operate{Verb: message.VerbSetQuota, Role: args[0], Force: f.force}
	if changed("guarantee") {
		if quota.Guarantee, err = parseAmounts("guarantee", f.guarantee); err != nil {
			return preempt, err
		}
	}
	if changed("limit") {
		if quota.Limit, err = parseAmounts("limit", f.limit); err != nil {
			return preempt, err
		}
	}
	if changed("preempt") {
		preempt = message.Operate{Verb: message.VerbSetPreempt, Role: quota.Role}
		if preempt.Preempt.UnmarshalText([]byte(f.preempt)) != nil {
			return preempt, badFlag("preempt", f.preempt, "must be guarantee, share or none")
		}
	}
	current, err := roleSettings(cmd.Context(), masters, quota.Role)
	if err != nil {
		return preempt, err
	}
	if !changed("guarantee") {
		quota.Guarantee = sorted(current.Guarantee)
	}
	if !changed("limit") {
		quota.Limit = sorted(current.Limit)
	}
	switch {
	case changed("guarantee") || changed("limit"):
		err = masters.operate(cmd.Context(), quota)
	case !changed("preempt"):
		heading, row := "ROLE\tGUARANTEE\tLIMIT", []string{quota.Role, cmp.Or(quota.Guarantee.String(), "none"), cmp.Or(quota.Limit.String(), "none")}
		if current.Preempt != offer.PreemptNone {
			heading, row = heading+"\tPREEMPT", append(row, current.Preempt.String())
		}
		err = printTable(cmd.OutOrStdout(), heading, [][]string{row})
	}
	return preempt, err
}

// A roleRow is one entry of GET /roles.
type roleRow struct {
	Name             string
	Guarantee, Limit map[string]resource.Scalar
	Preempt          offer.PreemptMode
}

// roleSettings returns the zero row for a role that has no settings.
func roleSettings(ctx context.Context, masters *masterFlags, role string) (roleRow, error) {
	var answer struct{ Roles []roleRow }
	err := masters.ask(ctx, http.MethodGet, "/roles", nil, &answer)
	if i := slices.IndexFunc(answer.Roles, func(r roleRow) bool { return r.Name == role }); i >= 0 {
		return answer.Roles[i], err
	}
	return roleRow{}, err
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
