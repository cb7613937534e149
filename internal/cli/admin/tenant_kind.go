package admin

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/masterhttp"
	"github.com/meros-project/meros/internal/base/lazy"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer/access"
)

var kindName = lazy.Regexp(`^[a-z0-9][a-z0-9.-]{0,62}$`)

// kindRule begins the name of the rule by which meros tenant add finds a kind.
const kindRule = "controller of "

func newTenantAllow() *cobra.Command {
	var principals []string
	cmd := cmdutil.ClientCommand("allow KIND", "Let a controller serve all tenants", func(cmd *cobra.Command, c *client.Client, args []string) error {
		kind := strings.ToLower(args[0])
		if !kindName().MatchString(kind) || access.SharesTasks(kind) {
			return cmdutil.Usagef("kind %.80q: is not valid (allowed: up to 63 letters, digits, dots and dashes, and not the name of a built-in service)", args[0])
		}
		if len(principals) == 0 {
			principals = []string{kind}
		}
		var current policyAnswer
		if err := c.Do(cmd.Context(), http.MethodGet, masterhttp.PolicyPath, nil, &current); err != nil {
			return cmdutil.OrUpgrade(err)
		}
		if current.Policy == nil {
			return errors.New("the cluster has no policy: run meros tenant add first")
		}
		changed, err := allowKind(current.Policy, kind, principals)
		if changed && err == nil {
			err = c.Do(cmd.Context(), http.MethodPut, fmt.Sprintf("%s?version=%d", masterhttp.PolicyPath, current.Version), current.Policy, nil)
		}
		if err == nil {
			cmdutil.PrintLine(cmd.OutOrStdout(), "Each tenant has the objects %s/TENANT-*. The kind may be served by masters, and by %s.", kind, strings.Join(principals, ", "))
		}
		return err
	})
	cmd.Long = `Give each tenant, also those added later, the objects of a kind whose names begin with its own and a dash.
Reserve the kind for its controller, which is then trusted as Marathon is: it may use each tenant's role, user
and secrets. Running it again changes nothing.`
	cmd.Example = "  meros tenant allow cache"
	cmd.Flags().StringSliceVar(&principals, "principal", nil, "`principals` that run the controller; by default KIND")
	return cmd
}

// allowKind reports whether p lacked the kind's rules.
func allowKind(p *access.Policy, kind string, principals []string) (changed bool, err error) {
	if ruleNamed(p, "tenant "+kind) >= 0 {
		return false, cmdutil.Usagef("kind %q: is the name of a tenant, whose principal and role it would share; choose another name", kind)
	}
	switch i := ruleNamed(p, kindRule+kind); {
	case i < 0:
		p.Names = append(p.Names, access.Reservation{Principals: principals, Frameworks: []string{kind}})
		p.Rules = append(p.Rules, access.Rule{Name: kindRule + kind, Principals: principals, Roles: []string{"*", kind}, Users: []string{":default"},
			Actions: []access.Action{access.Subscribe, access.RunAs, access.Review, access.ViewCluster}})
		changed = true
	case !slices.Equal(p.Rules[i].Principals, principals):
		return false, fmt.Errorf("the rule %q has other principals; change it with meros acl show and meros acl set", kindRule+kind)
	}
	return addKindRules(p) || changed, p.Validate()
}

// addKindRules connects each allowed kind with each tenant, and reports whether a rule was missing.
func addKindRules(p *access.Policy) (changed bool) {
	for _, k := range p.Rules {
		kind, isKind := strings.CutPrefix(k.Name, kindRule)
		if !isKind || !kindName().MatchString(kind) {
			continue
		}
		for _, t := range p.Rules {
			tenant, isTenant := strings.CutPrefix(t.Name, "tenant ")
			name := "objects of " + kind + " for " + tenant
			if !isTenant || !tenantName().MatchString(tenant) || !strings.EqualFold(t.Grant, "tenant") || ruleNamed(p, name) >= 0 {
				continue
			}
			p.Rules = append(p.Rules,
				access.Rule{Name: name, Principals: t.Principals, Grant: "tenant", Roles: t.Roles, Users: t.Users, Objects: []string{kind + "/" + tenant + "-*"}})
			if tasks := "tasks of " + kind + " for " + tenant; ruleNamed(p, tasks) < 0 { // an unfinished removal leaves it
				p.Rules = append(p.Rules, tasksRule(tasks, k.Principals, t))
			}
			changed = true
		}
	}
	return changed
}

// tasksRule lets principals launch the tasks of a tenant.
func tasksRule(name string, principals []string, tenant access.Rule) access.Rule {
	r := access.Rule{Name: name, Principals: principals, Roles: tenant.Roles, Users: tenant.Users, Secrets: tenant.Secrets}
	if len(r.Users) == 0 {
		r.Users = []string{":default"}
	}
	if len(r.Roles) > 0 {
		r.Actions = append(r.Actions, access.Subscribe)
	}
	r.Actions = append(r.Actions, access.RunAs)
	if len(r.Secrets) > 0 {
		r.Actions = append(r.Actions, access.UseSecret)
	}
	return r
}

func ruleNamed(p *access.Policy, name string) int {
	return slices.IndexFunc(p.Rules, func(r access.Rule) bool { return r.Name == name })
}
