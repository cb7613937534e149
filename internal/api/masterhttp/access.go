package masterhttp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/meros-project/meros/internal/api/review"
	"github.com/meros-project/meros/internal/base/jsonlimit"
	"github.com/meros-project/meros/internal/base/jsonquoted"
	"github.com/meros-project/meros/internal/base/textfile/bom"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// AccessSource is what the routes for the policy need from the master.
type AccessSource struct {
	// Policy returns the policy and its version; nil and zero if there is none.
	Policy func() (*access.Policy, uint64, error)
	// SetPolicy replaces the policy, or removes it if p is nil. Unless version is nil, it must match.
	SetPolicy func(ctx context.Context, p *access.Policy, version *uint64) error
	// Warning says why a policy cannot keep callers apart in this cluster; empty if it can.
	Warning string
	// Review answers for a caller of another server. r is that server's own request.
	Review func(r *http.Request, q review.Question) (review.Answer, error)
	// Defaults returns the role and the user of a principal that may not use the default ones, and prefers
	// the principal's Unix account unless that is empty. It may be nil.
	Defaults func(p access.Principal, account string) (role, user string)
	// Kinds returns the kinds of objects that a principal's rules name. It may be nil.
	Kinds func(p access.Principal) []string
	// Lockout says which connections a policy would close. It may be nil.
	Lockout func(ctx context.Context, p *access.Policy) Lockout
}

// PolicyPath is where the policy is read and written.
const PolicyPath = "/access/policy"

func (h *handler) accessRoutes() []route {
	return []route{
		{pattern: "GET " + PolicyPath, action: access.ViewPolicy, serve: h.leading(h.policy)},
		{pattern: "PUT " + PolicyPath, action: access.SetPolicy, body: access.MaxPolicyBytes, serve: h.leading(h.setPolicy)},
		{pattern: "DELETE " + PolicyPath, action: access.SetPolicy, serve: h.leading(h.setPolicy)},
		// Only the leader answers: a follower may not have seen a revocation yet.
		{pattern: "POST " + review.Path, action: access.Review, serve: h.leading(h.review)},
		{pattern: "POST /access/admission", action: access.ViewCluster, serve: h.leading(h.admission)},
		{pattern: "GET /access/whoami", action: access.Public, serve: h.whoami},
	}
}

func (h *handler) policy(w http.ResponseWriter, r *http.Request) { h.replyPolicy(w, r, nil) }

// replyPolicy answers with the policy, and adds its own probable mistakes to the given ones.
func (h *handler) replyPolicy(w http.ResponseWriter, r *http.Request, mistakes []string) {
	p, version, err := h.s.Access.Policy()
	if err != nil {
		fail(w, statusOf(err), err)
		return
	}
	if p != nil {
		mistakes = append(mistakes, p.Warnings(h.resourceNames(r.Context()))...)
		mistakes = append(mistakes, h.diskLimitWarnings(r.Context(), p)...)
	}
	w.Header().Set("ETag", fmt.Sprintf(`"%d"`, version))
	reply(w, struct {
		Policy   *access.Policy `json:"policy"`
		Version  uint64         `json:"version"`
		Warning  string         `json:"warning,omitempty"`
		Mistakes []string       `json:"probable_mistakes,omitempty"`
	}{p, version, h.s.Access.Warning, mistakes})
}

// diskLimitWarnings names the first admission rule with disk limits, if no slave can enforce them.
func (h *handler) diskLimitWarnings(ctx context.Context, p *access.Policy) []string {
	i := slices.IndexFunc(p.Admission, func(a access.Admission) bool { return a.DiskIO != offer.DiskIO{} })
	if i < 0 {
		return nil
	}
	if v := h.s.View(ctx); v == nil || !v.AllSlavesLack(offer.AbilityDiskIO) {
		return nil
	}
	return []string{fmt.Sprintf("admission %d: disk_io: no new work of its principals can run until there is %v", i+1, offer.AbilityDiskIO)}
}

func (h *handler) resourceNames(ctx context.Context) (names []string) {
	v := h.s.View(ctx)
	if v == nil {
		return nil
	}
	for s := range v.Slaves() {
		for _, r := range s.Resources {
			if !slices.Contains(names, r.Name) {
				names = append(names, r.Name)
			}
		}
	}
	return names
}

func (h *handler) setPolicy(w http.ResponseWriter, r *http.Request) {
	var version *uint64
	if match := cmp.Or(r.Header.Get("If-Match"), r.URL.Query().Get("version")); match != "" {
		n, err := strconv.ParseUint(strings.Trim(match, `"`), 10, 63)
		if err != nil {
			fail(w, http.StatusBadRequest, offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("If-Match %.40q: is not a version (allowed: a number)", match)))
			return
		}
		version = &n
	}
	var p *access.Policy
	if r.Method == http.MethodPut {
		body, err := readJSON(r, jsonlimit.Limits{Total: 1 << 20, Lists: []jsonlimit.List{{Name: "rules", Entries: access.MaxRules}}})
		if err != nil {
			badBody(w, err, access.MaxPolicyBytes)
			return
		}
		if p, err = parsePolicy(body); err != nil {
			fail(w, http.StatusBadRequest, err)
			return
		}
	}

	var lockout Lockout
	if p != nil && h.s.Access.Lockout != nil {
		lockout = h.s.Access.Lockout(r.Context(), p)
	}
	if r.URL.Query().Has(KeepSlaves) && lockout.hitsEverySlave() {
		fail(w, http.StatusConflict, lockout.refusal())
		return
	}

	ctx, cancel := context.WithTimeout(r.Context(), changeTimeout)
	defer cancel()
	if err := h.s.Access.SetPolicy(ctx, p, version); err != nil {
		fail(w, statusOf(err), err)
		return
	}
	if _, now, err := h.s.Access.Policy(); err == nil {
		access.Annotate(r.Context(), "version", strconv.FormatUint(now, 10))
	}
	h.replyPolicy(w, r, lockout.warnings())
}

func (h *handler) review(w http.ResponseWriter, r *http.Request) {
	var q review.Question
	if !decode(w, r, &q, `{"authorization": ..., "chain": ..., "principal": ...}`) {
		return
	}
	a, err := h.s.Access.Review(r, q)
	switch {
	case errors.Is(err, access.ErrUnavailable):
		access.WriteError(w, err)
	case err != nil:
		fail(w, statusOf(err), err)
	default:
		reply(w, a)
	}
}

func (h *handler) whoami(w http.ResponseWriter, r *http.Request) {
	var out struct {
		access.Principal
		DefaultRole string   `json:"default_role,omitempty"`
		DefaultUser string   `json:"default_user,omitempty"`
		Kinds       []string `json:"kinds,omitempty"`
		Roles       []string `json:"roles,omitzero"`
	}
	out.Principal, _ = access.PrincipalFrom(r.Context())
	if h.s.Access.Defaults != nil {
		out.DefaultRole, out.DefaultUser = h.s.Access.Defaults(out.Principal, r.URL.Query().Get("account"))
	}
	if h.s.Access.Kinds != nil {
		out.Kinds = h.s.Access.Kinds(out.Principal)
	}
	out.Roles = tenantRoles(r)
	reply(w, out)
}

// tenantRoles returns the roles that the policy lists for the caller. It returns nil, and not an empty
// list, if the caller is no tenant or may use every role.
func tenantRoles(r *http.Request) []string {
	terms, err := access.TermsOf(r.Context())
	if err != nil || !terms.Capped() || terms.Allows(access.Subscribe, access.Object{}) {
		return nil
	}
	return append([]string{}, terms.Roles()...)
}

// parsePolicy also takes quoted numbers. It rewrites only a policy that needs it, since one may be large.
func parsePolicy(body []byte) (*access.Policy, error) {
	if p, err := access.ParsePolicy(body); err == nil {
		return p, nil
	}
	body = bom.Trim(body)
	return access.ParsePolicy(jsonquoted.Unquote[access.Policy](body))
}
