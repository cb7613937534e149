package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/cli/work"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

// A tenantScope says which roles and names are a tenant's: those that meros tenant add gives it, and
// any that were added to its rules since.
type tenantScope struct {
	name    string
	table   *access.Table
	tenants []tenantRow // all of the policy
}

func scopeOf(p *access.Policy, name string) (tenantScope, error) {
	rules := []access.Rule{tenantRule(name, name, nil)}
	for _, r := range p.Rules {
		if isTenantRule(r, name) { // after an interruption only the frameworks' rules are left
			r.Principals = rules[0].Principals
			rules = append(rules, r)
		}
	}
	for _, kind := range sharedKinds(p) {
		rules[0].Objects = append(rules[0].Objects, kind+"/"+name+"-*")
	}
	table, err := access.Compile(&access.Policy{Rules: rules})
	return tenantScope{name, table, tenantsOf(p)}, err
}

func (s tenantScope) may(action access.Action, o access.Object) bool {
	return s.table.Decide(access.Principal{Groups: []string{s.name}}, action, o).Allowed
}

func (s tenantScope) hasRole(role string) bool {
	if role == "" || role == "*" {
		return false
	}
	return strings.HasPrefix(role, s.name+"/") || s.may(access.Subscribe, access.Object{Role: role})
}

// hasJobName is false for a function that the tenant may call, but shares with others.
func (s tenantScope) hasJobName(name string) bool {
	return s.may(access.WriteJob, access.Object{Name: name + "*"})
}

// isPrivate reports whether all roles of a framework are one tenant's. Such a launcher holds nothing
// of other tenants, and must not be able to block their removal.
func (s tenantScope) isPrivate(roles []string) bool {
	return len(roles) > 0 && slices.ContainsFunc(s.tenants, func(t tenantRow) bool {
		return !slices.ContainsFunc(roles, func(role string) bool { return !strings.HasPrefix(role+"/", t.Name+"/") })
	})
}

// remedy returns the command that deletes an item, and whether the item is the tenant's.
func (s tenantScope) remedy(item work.Item) (command string, owned bool) {
	o := access.Object{Name: item.Name}
	runsAsTenant := s.hasRole(item.Role) || s.hasJobName(item.JobName)
	switch item.Kind {
	case "job":
		return "meros jobs delete", s.may(access.WriteJob, o)
	case "batch":
		hasID := item.Launcher == jobclient.BuiltIn && s.may(access.WriteJob, o) // a program's IDs belong to nobody
		return "meros batch cancel and forget", runsAsTenant || hasID
	case "schedule":
		mayHaveSet := item.Role == "" && s.may(access.WriteJob, o)
		return "meros batch schedules delete", runsAsTenant || mayHaveSet || s.hasJobName(item.Name)
	case "pause":
		return "meros batch resume", runsAsTenant
	case "object":
		return "meros delete", s.may(access.WriteObject, o)
	}
	return "meros apps delete", s.may(access.WriteApp, o)
}

// hasDataOf reports whether the volumes of an app or an object are the tenant's. One that an operator
// has applied for the tenant may run in another role.
func (s tenantScope) hasDataOf(owner work.Item) bool {
	_, owned := s.remedy(owner)
	return s.hasRole(owner.Role) || owner.Name != "" && owned
}

// maxHoldingsShown is how many things of one kind a refusal names.
const maxHoldingsShown = 5

// holdings has the names of a tenant's work and data, by their kind.
type holdings map[string]holding

type holding struct {
	Remedy string   `json:"remedy"` // how to delete them
	Names  []string `json:"names"`
}

func (h holdings) add(kind, remedy, name string) {
	h[kind] = holding{remedy, append(h[kind].Names, name)}
}

// addOwned adds those of some items that are a tenant's.
func (h holdings) addOwned(s tenantScope, items []work.Item) {
	for _, item := range items {
		switch command, owned := s.remedy(item); {
		case !owned:
		case item.Launcher == "" || item.Launcher == jobclient.BuiltIn:
			h.add(item.Kind, command, item.Name)
		default:
			h.add(item.Kind+" in "+item.Launcher, command+" --launcher "+cmdutil.ShellWord(item.Launcher), item.Name)
		}
	}
}

func (h holdings) print(out io.Writer) {
	for _, kind := range slices.Sorted(maps.Keys(h)) {
		names := h[kind].Names
		shown := strings.Join(names[:min(len(names), maxHoldingsShown)], ", ")
		if more := len(names) - maxHoldingsShown; more > 0 {
			shown += fmt.Sprintf(" and %d more (--json lists all)", more)
		}
		cmdutil.PrintLine(out, "%s (%s): %s", kind, h[kind].Remedy, shown)
	}
}

// checkEmpty prints the tenant's work and data, and fails if it has any or if that is not known.
func (r *tenantRemoval) checkEmpty(ctx context.Context) error {
	found := holdings{}
	for _, find := range []func(context.Context, holdings) error{r.findReserved, r.findDefined, r.findQueued, r.findRunning} {
		if err := find(ctx, found); err != nil {
			return fmt.Errorf("cannot tell whether tenant %s has work or data: %w", r.name, err)
		}
	}
	if len(found) == 0 {
		return nil
	}
	found.print(r.cmd.ErrOrStderr())
	if err := cmdutil.PrintIfJSON(r.cmd, map[string]any{"name": r.name, "remaining": found}); err != nil {
		return err
	}
	return fmt.Errorf("tenant %s still has work or data", r.name)
}

func (r *tenantRemoval) findDefined(ctx context.Context, found holdings) error {
	items, err := r.catalog.Items()
	if err != nil {
		return err
	}
	found.addOwned(r.tenantScope, items)
	secrets, err := r.client.Secrets(ctx)
	for _, s := range secrets {
		if r.may(access.WriteSecret, access.Object{Name: s.Name}) {
			found.add("secret", "meros secret delete", s.Name)
		}
	}
	return unlessUnsupported(err)
}

func (r *tenantRemoval) findQueued(_ context.Context, found holdings) error {
	launchers, err := r.catalog.Launchers(r.isPrivate)
	if err != nil {
		return err
	}
	items, err := r.catalog.Queued(launchers)
	found.addOwned(r.tenantScope, items)
	return err
}

func (r *tenantRemoval) findRunning(ctx context.Context, found holdings) error {
	kinds, err := r.catalog.Kinds()
	if err != nil {
		return err
	}
	frameworks, err := r.client.Frameworks(ctx)
	if err != nil {
		return err
	}
	launchers, err := r.catalog.Launchers(r.isPrivate)
	if err != nil {
		return err
	}
	for _, f := range frameworks {
		shared := frameworknames.SharesTasks(f.Name) || slices.Contains(launchers, f.Name) && f.Principal != r.name
		owned := !shared && slices.ContainsFunc(f.Roles, r.hasRole)
		if slices.Contains(kinds, f.Name) { // a shared controller has every tenant's role
			owned = f.Principal == r.name && r.catalog.KindOwner(f.Name) == r.name
		}
		if owned && !f.Completed {
			found.add("framework", "meros teardown", string(f.ID))
		}
	}
	tasks, err := r.client.Tasks(ctx, client.TaskFilter{})
	for _, t := range tasks {
		if !t.State.Terminal() && r.hasRole(t.Role) {
			found.add("task", "meros kill", string(t.ID))
		}
	}
	return err
}

// findReserved fails while a slave is away, because a new leader knows neither its tasks nor its volumes.
func (r *tenantRemoval) findReserved(ctx context.Context, found holdings) error {
	var answer struct {
		Slaves []struct {
			client.Slave
			Full resource.Resources `json:"resources_full"`
		}
	}
	if err := r.client.Do(ctx, http.MethodGet, "/slaves", nil, &answer); err != nil {
		return err
	}
	for _, s := range answer.Slaves {
		if s.State == "gone" {
			continue
		}
		if s.State != "connected" && !r.ignoreAbsent {
			return fmt.Errorf("slave %s (%s) is %s; wait for it, or add --ignore-absent-slaves", s.ID, s.Hostname, s.State)
		}
		for _, held := range s.Full {
			switch {
			case !r.hasRole(held.Role()):
			case held.Volume != nil:
				found.add("volume", "meros volumes delete", held.Volume.ID)
			default:
				found.add("reservation", "unreserve it, or change the slave's --resources", held.Name+" on "+s.Hostname)
			}
		}
	}
	return nil
}

// unlessUnsupported drops the error of a cluster that has no such thing, such as no CA of its own.
func unlessUnsupported(err error) error {
	if e, ok := errors.AsType[*client.Error](err); ok && e.Reason == offer.ReasonUnsupported {
		return nil
	}
	return err
}
