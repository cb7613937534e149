package master

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/api/masterhttp"
	"github.com/meros-project/meros/internal/api/tunnel"
	"github.com/meros-project/meros/internal/auth/visibility"
	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

// defaultFrameworkCap is the default of access.Cap.Frameworks.
const defaultFrameworkCap = 1000

// admitFramework checks a framework's name, and returns the framework without those of its optional
// roles that the caller is denied.
func (p *peer) admitFramework(ctx context.Context, f offer.Framework) (offer.Framework, error) {
	terms, err := access.TermsOf(ctx)
	if err == nil {
		err = cmp.Or(p.checkBatchName(&f), terms.CheckFramework(ctx, &f))
	}
	if err != nil || len(f.Roles) == 0 {
		return f, err
	}
	var withheld []string
	if required := len(visibility.RequiredRoles(&f)); required < len(f.Roles) && offercheck.ValidateRoles(f.Roles) == nil {
		kept := slices.Clone(f.Roles[:required])
		for _, role := range f.Roles[required:] {
			o := access.Object{Role: role}
			if access.Can(ctx, access.Subscribe, o) {
				kept = append(kept, role)
			} else if err := access.Check(ctx, access.Subscribe, o); errors.Is(err, access.ErrUnavailable) {
				return f, err
			} else {
				withheld = append(withheld, role)
			}
		}
		f.Roles = kept
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.withheld = withheld
	return f, nil
}

// checkFrameworkCap refuses a new framework of a principal that has too many.
func (m *Master) checkFrameworkCap(ctx context.Context, p *peer, f *offer.Framework) error {
	terms, err := access.TermsOf(ctx)
	most := terms.Cap().Frameworks
	if terms.Capped() {
		most = cmp.Or(most, defaultFrameworkCap)
	}
	if err != nil || most == 0 || f.ID != "" || p.principal.Name == "" {
		return err
	}
	own := 0
	for r := range m.fsm.view().Frameworks() {
		if o := &r.Framework; o.Principal == p.principal.Name {
			if o.Name == f.Name && o.Capabilities.Has(offer.StandBy) && f.Capabilities.Has(offer.StandBy) {
				return nil // a further instance
			}
			own++
		}
	}
	if own < most {
		return nil
	}
	return terms.Deny(ctx, access.Subscribe, access.Object{FrameworkName: f.Name}, fmt.Sprintf("it has %d frameworks (allowed by the policy's caps: %d)", own, most))
}

// capStore limits a commit to what the principal's other frameworks leave of its share of all
// stores.
func (m *Master) capStore(ctx context.Context, p *peer, asked *message.CommitStore) (message.Message, error) {
	// Copying the registry's view for each commit would slow every write down.
	if time.Since(p.storeChecked) >= time.Second {
		terms, err := access.TermsOf(m.accessContext(ctx, p, "store"))
		if err != nil {
			return nil, errRetry
		}
		p.storeChecked, p.storeLimit = time.Now(), m.storeLeft(terms, p)
		m.limits.RecordCap(m.frameworkOf(p).ID, p.storeLimit)
	}
	return m.limits.Current().Apply(asked, p.storeLimit), nil
}

// storeLeft returns message.CommitStore.Limit for a connection.
func (m *Master) storeLeft(terms access.Terms, p *peer) int64 {
	left := int64(terms.Cap().StoreMiB) << 20
	if left == 0 && terms.Capped() {
		left = m.limits.TenantShare()
	}
	if left == 0 || p.principal.Name == "" {
		return left
	}
	v, own := m.fsm.view(), m.frameworkOf(p).ID
	for r := range v.Frameworks() {
		if f := &r.Framework; f.Principal == p.principal.Name && f.ID != own {
			_, bytes := v.StoreSize(f.ID)
			left -= bytes
		}
	}
	return max(left, 1)
}

// checkReservation decides about an operation that makes a reservation, which outlives its
// framework. Without role.reserve, a tenant may reserve only what its role's quota limits: the
// offer then bounds it.
func (m *Master) checkReservation(ctx context.Context, terms access.Terms, f *offer.Framework, op *offer.Operation) error {
	if op.Kind != offer.OperationReserve || terms.IsService() {
		return nil
	}
	v := m.fsm.view()
	for _, r := range op.Resources {
		o := access.Object{Role: r.Role(), Framework: f.ID}
		if !terms.Allows(access.Reserve, o) && !quotaLimits(v, o.Role, r.Name) {
			return terms.Deny(ctx, access.Reserve, o, fmt.Sprintf("without it, only what the role's quota limits can be reserved, and %.40q has no limit", r.Name))
		}
	}
	return nil
}

// quotaLimits reports whether a role, or one above it, has a limit on a resource.
func quotaLimits(v *registry.View, role, name string) bool {
	for ; role != ""; role = role[:max(strings.LastIndexByte(role, '/'), 0)] {
		if r, ok := v.Role(role); ok && slices.ContainsFunc(r.Limit, func(q resource.Quantity) bool { return q.Name == name }) {
			return true
		}
	}
	return false
}

// refuseOperation answers an operation that was denied, as the core answers one that is invalid.
func (c *conn) refuseOperation(f *offer.Framework, op *offer.Operation, denial error) {
	var answer message.Message = &message.Error{Reason: offer.ReasonForbidden, Message: op.Kind.String() + ": " + denial.Error()}
	if op.ID != "" {
		answer = &message.OperationUpdate{Framework: f.ID,
			Status: offer.OperationStatus{ID: op.ID, State: offer.OperationError, Reason: offer.ReasonForbidden, Message: denial.Error()}}
	}
	c.sendNow(c.epoch.envelope(answer))
}

// service describes the connected framework that has exactly a name; see masterhttp.CLISource.
func (m *Master) service(ctx context.Context, name string) (s masterhttp.Service, o access.Object) {
	o.FrameworkName = name
	ep := m.current.Load()
	if ep == nil {
		return s, o
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	v := ep.readView(ctx)
	if v == nil {
		return s, o
	}
	f, found := v.Service(name)
	if !found || !f.Connected {
		return s, o
	}
	table := m.storedPolicy().table
	_, listed := table.MayName(access.Principal{}, name)
	verified := m.verifiesClients() && m.cfg.Authorizer == nil && table.Enforced() && (listed || f.Principal == name)
	if caller, _ := access.PrincipalFrom(ctx); isAtOtherTenant(table, &f.Framework, caller) {
		verified = false
	}
	return masterhttp.Service{ID: f.ID, Name: f.Name, URL: m.apiURL(&f.Framework), Verified: verified}, visibility.OfFramework(f.Framework)
}

// isAtOtherTenant reports whether a tenant other than the caller's has chosen a framework's address.
// The name may well be that tenant's, but the caller's token must not go there.
func isAtOtherTenant(table *access.Table, f *offer.Framework, caller access.Principal) bool {
	isOwn := caller.Name == f.Principal || caller.In(f.Principal)
	if isOwn || frameworknames.SharesTasks(f.Name) || tunnel.APIPath(f) != "" {
		return false
	}
	owner := access.Principal{Name: f.Principal, Groups: []string{f.Principal}}
	may := func(action access.Action, name string) bool {
		return table.Decide(owner, action, access.Object{Name: name}).Allowed
	}
	isTenant := may(access.WriteObject, f.Name+"/") || may(access.WriteApp, "/"+f.Principal)
	return isTenant && !may(access.Review, "")
}
