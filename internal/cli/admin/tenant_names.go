package admin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/auth/visibility"
	"github.com/meros-project/meros/internal/cli/work"
	"github.com/meros-project/meros/offer/access"
)

// maxWorkNamed is how many apps and jobs a refusal names.
const maxWorkNamed = 20

// checkNameUnused refuses a new tenant that would get what is somebody else's: a principal's rights, or
// work with the tenant's names that runs outside its role. The policy has the tenant's rules already.
func checkNameUnused(catalog work.Catalog, p *access.Policy, name string) error {
	const waysOn = "choose another name, or add --same-team"
	isOwn := func(r access.Rule) bool { return isTenantRule(r, name) }
	if entry := visibility.EntryListing(p, name, isOwn); entry != "" {
		return fmt.Errorf("%s of the policy lists this name, so the tenant's first member would get its rights; %s", entry, waysOn)
	}

	foreign, err := workOutsideRole(catalog, p, name)
	switch {
	case err != nil:
		return fmt.Errorf("cannot tell whether existing work has its names: %w; try again when that answers, or if such work is this team's, add --same-team", err)
	case len(foreign) == 0:
		return nil
	case len(foreign) > maxWorkNamed:
		foreign = append(foreign[:maxWorkNamed], fmt.Sprintf("and %d more", len(foreign)-maxWorkNamed))
	}
	return fmt.Errorf("it would get work that has its names but runs outside its role, with that work's passwords and output: %s; %s",
		strings.Join(foreign, ", "), waysOn)
}

// workOutsideRole describes the apps, jobs and objects that have a tenant's names, but not its role.
func workOutsideRole(catalog work.Catalog, p *access.Policy, name string) (found []string, err error) {
	scope, err := scopeOf(p, name)
	if err != nil {
		return nil, err
	}
	defined, err := catalog.Definitions(sharedKinds(p), scope.isPrivate)
	if err != nil {
		return nil, err
	}
	launchers, err := catalog.Launchers(scope.isPrivate)
	if err != nil {
		return nil, err
	}
	queued, err := catalog.BatchJobs(launchers)
	if err != nil {
		return nil, err
	}

	for _, item := range slices.Concat(defined, queued) {
		if _, owned := scope.remedy(item); owned && !scope.hasRole(item.Role) {
			found = append(found, item.Describe())
		}
	}
	return found, nil
}

// sharedKinds returns the kinds whose controllers serve every tenant.
func sharedKinds(p *access.Policy) (kinds []string) {
	for _, r := range p.Rules {
		if kind, shared := strings.CutPrefix(r.Name, kindRule); shared && kindName().MatchString(kind) {
			kinds = append(kinds, kind)
		}
	}
	return kinds
}
