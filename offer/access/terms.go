package access

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// Terms are what a policy says about one caller besides its actions: its role, its admission rules
// and its caps. The zero value restricts nothing.
type Terms struct {
	table     *Table
	principal Principal
}

// TermsOf returns the terms of the caller that ctx belongs to. There are some only if the Checker's
// Authorizer has the method TableFor, as a Table does. An error wraps ErrUnavailable.
func TermsOf(ctx context.Context) (Terms, error) {
	c := callerOf(ctx)
	if c == nil || c.principal.In(GroupMaster) {
		return Terms{}, nil
	}
	source, ok := c.checker.Authorizer.(interface {
		TableFor(context.Context, Principal) (*Table, error)
	})
	if !ok {
		return Terms{}, nil
	}
	table, err := source.TableFor(ctx, c.principal)
	if err != nil || table == nil || table.builtIn {
		return Terms{}, err
	}
	return Terms{table, c.principal}, nil
}

// TableFor returns t, for TermsOf. Another Authorizer returns nil for a caller without terms.
func (t *Table) TableFor(context.Context, Principal) (*Table, error) { return t, nil }

// Principal returns the caller whose terms these are. It is anonymous in the zero value.
// Its Groups are shared, and must not be changed.
func (t Terms) Principal() Principal { return t.principal }

func (t Terms) enforced() bool { return t.table != nil && t.table.Enforced() }

// Allows reports whether the policy's rules allow the caller an action, whatever the mode. It is a
// pure function, and true without a policy.
func (t Terms) Allows(a Action, o Object) bool {
	return t.table == nil || t.table.Decide(t.principal, a, o).Allowed
}

// Deny audits a denial that the terms imply, and returns it. In audit mode it returns nil.
func (t Terms) Deny(ctx context.Context, a Action, o Object, why string) error {
	if !t.enforced() {
		Log(ctx, a, o, WouldDeny)
		return nil
	}
	Log(ctx, a, o, Denied)
	return &Denial{Principal: t.principal, Action: a, Object: o, Why: why}
}

// Role returns the role in which the caller's app or job runs unless it names one; the action is
// WriteApp or WriteJob. That is the app's top-level group if the rule that allows the action lists
// it, and otherwise the rule's first role. If that rule has no roles, the caller's first rule with
// roles decides. Role is empty if no enforced policy ties the caller to a role.
func (t Terms) Role(a Action, name string) string {
	if !t.enforced() {
		return ""
	}
	d := t.table.Decide(t.principal, a, Object{Name: name})
	if d.Rule == 0 {
		return ""
	}
	r := &t.table.policy.Rules[d.Rule-1]
	roles := r.Roles
	if len(roles) == 0 && !t.Allows(Subscribe, Object{}) {
		roles = t.Roles()
	}
	if len(roles) == 0 || roles[0] == resource.AnyRole || slices.Contains(roles, "**") {
		return ""
	}
	if group, _, nested := strings.Cut(strings.TrimPrefix(name, "/"), "/"); nested && slices.Contains(roles, group) {
		return group
	}
	return roles[0]
}

// User returns the operating system user of the caller's app or job unless it names one; the action
// is WriteApp or WriteJob. That is the first user that the rule which allows the action names. User is
// empty if the caller may use the slave's default user, or no policy is enforced.
func (t Terms) User(a Action, name string) string {
	if !t.enforced() || t.Allows(RunAs, Object{}) {
		return ""
	}
	if d := t.table.Decide(t.principal, a, Object{Name: name}); d.Rule > 0 {
		for _, user := range t.table.policy.Rules[d.Rule-1].usersFor(&t.principal) {
			if !strings.HasPrefix(user, ":") && !strings.Contains(user, "*") {
				return user
			}
		}
	}
	return ""
}

// JobPrefix returns the first prefix that the policy lists for the jobs which the caller may write,
// without its "*". It is empty if there is none, or no policy is enforced.
func (t Terms) JobPrefix() string {
	if !t.enforced() {
		return ""
	}
	for _, r := range t.table.partFor(t.principal).Rules {
		for _, text := range r.Jobs {
			if prefix, star := strings.CutSuffix(text, "*"); star && prefix != "" && t.Allows(WriteJob, Object{Name: prefix}) {
				return prefix
			}
		}
	}
	return ""
}

// Roles returns the entries of the lists of roles in which the caller may subscribe, in the
// policy's order.
func (t Terms) Roles() (roles []string) {
	if t.table == nil {
		return nil
	}
	var rules []int
	for _, name := range subjectsOf(t.principal) {
		rules = append(rules, t.table.terms.roles[name]...)
	}
	slices.Sort(rules)
	for _, n := range slices.Compact(rules) {
		roles = append(roles, t.table.policy.Rules[n].Roles...)
	}
	return roles
}

func subjectsOf(p Principal) []subjectName {
	names := []subjectName{{false, p.Name}}
	for _, g := range p.Groups {
		names = append(names, subjectName{true, g})
	}
	return append(names, subjectName{true, "*"})
}

// A termIndex finds the entries of a policy's sections. The numbers are positions in them.
type termIndex struct {
	roles           map[subjectName][]int // the rules that list roles to subscribe in
	admission, caps entryIndex
}

// An entryIndex has the first entry of a section for each subject.
type entryIndex map[subjectName]int

// find returns the entry for p's name, else the first for any of its groups, else that for everybody.
func (x entryIndex) find(p *Principal) (entry int, found bool) {
	if len(x) == 0 {
		return 0, false
	}
	if entry, found = x[subjectName{false, p.Name}]; found {
		return entry, true
	}
	for _, g := range p.Groups {
		if n, ok := x[subjectName{true, g}]; ok && (!found || n < entry) {
			entry, found = n, true
		}
	}
	if !found {
		entry, found = x[subjectName{true, "*"}]
	}
	return entry, found
}

// addTerms checks and indexes the sections names, admission and caps.
func (c *compiler) addTerms() error {
	p := c.policy
	if n := max(len(p.Names), len(p.Admission), len(p.Caps)); n > MaxRules {
		return offer.Refuse(offer.ReasonTooLarge, fmt.Sprintf("policy: has %d entries in names, admission or caps (allowed: at most %d)", n, MaxRules))
	}
	c.terms = termIndex{roles: map[subjectName][]int{}, admission: entryIndex{}, caps: entryIndex{}}
	subscribes := func(a Action) bool { return strings.EqualFold(string(a), string(Subscribe)) }
	for i := range p.Rules {
		if r := &p.Rules[i]; len(r.Roles) > 0 && (r.Grant != "" || slices.ContainsFunc(r.Actions, subscribes)) {
			for _, text := range r.Principals {
				name := subjectNamed(text)
				c.terms.roles[name] = append(c.terms.roles[name], i)
			}
		}
	}
	add := func(x entryIndex, section string, i int, principals []string, validate func(where string) error) error {
		where := fmt.Sprintf("%s %d: ", section, i+1)
		if _, err := c.subjectsOf(where, principals); err != nil {
			return err
		}
		for _, text := range principals {
			if _, taken := x[subjectNamed(text)]; !taken {
				x[subjectNamed(text)] = i
			}
		}
		return validate(where)
	}
	for i, n := range p.Names {
		if err := add(entryIndex{}, "names", i, n.Principals, n.validate); err != nil {
			return err
		}
	}
	for i, a := range p.Admission {
		if err := add(c.terms.admission, "admission", i, a.Principals, a.validate); err != nil {
			return err
		}
	}
	for i, k := range p.Caps {
		if err := add(c.terms.caps, "caps", i, k.Principals, k.validate); err != nil {
			return err
		}
	}
	return nil
}

// copyTerms adds p's admission rules and caps to its part of the policy. Only masters need names.
func (t *Table) copyTerms(out *Policy, p Principal) {
	if n, ok := t.terms.admission.find(&p); ok {
		out.Admission = []Admission{t.policy.Admission[n]}
		out.Admission[0].Principals = []string{"*"}
	}
	if n, ok := t.terms.caps.find(&p); ok {
		out.Caps = []Cap{t.policy.Caps[n]}
		out.Caps[0].Principals = []string{"*"}
	}
}
