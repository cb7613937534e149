package work

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/meros-project/meros/internal/api/masterhttp"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/offer/access"
)

// KindOwner returns the tenant whose own controller serves a kind. It returns "" for a shared controller,
// and if that is not known, as for a caller who may not read the policy.
func (c Catalog) KindOwner(kind string) (tenant string) {
	ctx := c.cmd.Context()
	var current struct{ Policy access.Policy }
	policyErr := c.session.master.Do(ctx, http.MethodGet, masterhttp.PolicyPath, nil, &current)
	table, compileErr := access.Compile(&current.Policy)
	frameworks, listErr := c.session.master.Frameworks(ctx)
	if errors.Join(policyErr, compileErr, listErr) != nil {
		return ""
	}
	for _, f := range frameworks {
		if f.Name != kind || f.Completed {
			continue
		}
		tenant = f.Principal
		// An unfinished removal leaves this rule.
		isTenant := slices.ContainsFunc(current.Policy.Rules, func(r access.Rule) bool { return r.Name == "services for "+tenant })
		servesOthers := table.Decide(access.Principal{Name: tenant, Groups: []string{tenant}}, access.Review, access.Object{}).Allowed
		if !isTenant || servesOthers {
			return ""
		}
	}
	return tenant
}

// objectsOrWarning only warns about a tenant's own controller, so that it cannot block an admin.
func (c Catalog) objectsOrWarning(ctx context.Context, kind string) ([]Item, error) {
	items, err := c.session.objectsOf(ctx, kind)
	if err == nil {
		return items, nil
	}
	tenant := c.KindOwner(kind)
	if tenant == "" {
		return nil, err
	}
	cmdutil.PrintNotice(c.cmd.ErrOrStderr(), "warning: the objects of tenant %s's own kind %s are left out: %s", tenant, kind, cmdutil.OneLine(err))
	return nil, nil
}
