package access

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/base/plain"
)

// A Table is a compiled policy. It never changes, and is an Authorizer. The time that a decision takes
// does not depend on the number of rules.
type Table struct {
	policy   *Policy
	subjects map[subjectName]*subject
	fallback *Table // decides in audit mode
	builtIn  bool
	terms    termIndex
	assigned map[string]bool // prefixes of the service paths that rules cover
}

type subjectName struct {
	group bool
	name  string
}

func subjectNamed(text string) subjectName {
	if len(text) >= len("group:") && strings.EqualFold(text[:len("group:")], "group:") {
		return subjectName{true, text[len("group:"):]}
	}
	return subjectName{text == "*", text}
}

// A subject is what the rules say about one name, one group, or everybody.
type subject struct {
	listed   uint32 // a bit for each action that has patterns
	few      []listing
	many     *[len(actionTable)][matchName + 1]map[string]int32 // replaces few; the first rule by action, match and text
	prefixes []uint8                                            // the lengths of its prefixes
	all, own [len(actionTable)]int32                            // the first rule for all objects, and for the caller's own
	limit    *Limit
}

// A listing is a pattern of a subject that has only a few, which are quicker to scan than to hash.
type listing struct {
	pattern pattern
	actions uint32
	rule    int32
}

const maxListings = 12

type match uint8

const (
	matchAll match = iota
	matchOwn
	matchExact
	matchPrefix
	matchOwner
	matchName
)

type pattern struct {
	match match
	text  string
}

// A Decision is the answer of a Table.
type Decision struct {
	Allowed bool
	// Rule is the number, from 1, of the first rule that allows the action. It is zero for a denial, and
	// for what is always allowed: Public, and everything to GroupMaster.
	Rule int
}

// Decide applies the rules, whatever the mode. It is a pure function and does not allocate.
func (t *Table) Decide(p Principal, a Action, o Object) Decision {
	// A master holds the whole registry, so no rule could keep anything from it.
	if a == Public || p.In(GroupMaster) {
		return Decision{Allowed: true}
	}
	action := indexOf(a)
	if action < 0 {
		return Decision{}
	}
	own := t.owns(&p, actionTable[action].scope, &o)
	rule := find(t.subjects[subjectName{false, p.Name}], &p, action, &o, own)
	for _, g := range p.Groups {
		if t.builtIn && g == GroupCertified && !p.HasEveryRole() {
			continue // without a policy, a certificate that names roles has only those
		}
		rule = first(rule, find(t.subjects[subjectName{true, g}], &p, action, &o, own))
	}
	rule = first(rule, find(t.subjects[subjectName{true, "*"}], &p, action, &o, own))
	if rule == 0 && o.Task != "" && (a == ViewFramework || a == ReadTask || a == KillTask) {
		// Whoever may write an app or a job decides what its tasks run, so may see them and their files,
		// and kill them.
		if write, name := definitionOf(&o); name != "" {
			return t.Decide(p, write, Object{Name: name})
		}
	}
	return Decision{Allowed: rule != 0, Rule: int(rule)}
}

// owns reports whether an object is the caller's own. Two tenants may each have a member of one name,
// so a framework's principal must also be allowed its roles.
func (t *Table) owns(p *Principal, on scope, o *Object) bool {
	if on == onUser {
		return p.User != "" && o.User == p.User
	}
	if on != onFramework || p.Name == "" || o.Owner != p.Name {
		return false
	}
	for rest := o.Role; rest != ""; {
		var role string
		role, rest, _ = strings.Cut(rest, " ")
		if !t.Decide(*p, Subscribe, Object{Role: role}).Allowed {
			return false
		}
	}
	return true
}

func first(a, b int32) int32 {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}

// find returns the first rule of one subject that allows an action, or zero.
func find(s *subject, p *Principal, action int, o *Object, own bool) int32 {
	if s == nil {
		return 0
	}
	rule, on := s.all[action], actionTable[action].scope
	if own {
		rule = first(rule, s.own[action])
	}
	if s.listed&(1<<action) == 0 {
		return rule
	}
	try := func(m match, text string) {
		for i := range s.few {
			if l := &s.few[i]; l.actions&(1<<action) != 0 && l.pattern.match == m && l.pattern.text == text {
				rule = first(rule, l.rule)
			}
		}
		if s.many != nil {
			rule = first(rule, s.many[action][m][text])
		}
	}
	path := o.Name
	switch on {
	case onUser:
		try(matchExact, o.User)
		if strings.HasPrefix(o.User, "~") && o.User == ownAccount(p) {
			try(matchOwner, "")
		}
		return rule
	case onFramework:
		try(matchExact, string(o.Framework))
		try(matchOwner, o.Owner)
		try(matchName, o.FrameworkName)
		return rule
	case onRole:
		path = o.Role
	}
	if on != onJob && (strings.Contains(path, "/../") || strings.HasSuffix(path, "/..")) {
		return rule // it may lead out of the subtree that it begins in
	}
	if on != onRole {
		for _, n := range s.prefixes {
			if int(n) <= len(path) {
				try(matchPrefix, path[:n])
			}
		}
	}
	for path != "" {
		try(matchExact, path)
		if on == onJob {
			break
		}
		path = path[:max(strings.LastIndexByte(path, '/'), 0)]
	}
	return rule
}

// Authorize implements Authorizer. In audit mode the rules of Default decide, and what only the policy
// denies gets a Denial with AuditOnly set.
func (t *Table) Authorize(ctx context.Context, p Principal, a Action, o Object) error {
	if t.fallback != nil {
		if err := t.fallback.Authorize(ctx, p, a, o); err != nil {
			return err
		}
	}
	if t.Decide(p, a, o).Allowed {
		return nil
	}
	return &Denial{Principal: p, Action: a, Object: o, AuditOnly: t.fallback != nil}
}

// Enforced reports whether the table is that of a policy in the mode Enforce.
func (t *Table) Enforced() bool { return !t.builtIn && t.fallback == nil }

// Explain names the rule behind a decision of this table.
func (t *Table) Explain(d Decision) string {
	switch {
	case !d.Allowed:
		return "no rule allows it"
	case d.Rule == 0:
		return "it is always allowed"
	}
	r := &t.policy.Rules[d.Rule-1]
	text := fmt.Sprintf("rule %d", d.Rule)
	if t.builtIn {
		text = "the built-in rule"
	}
	if r.Name != "" {
		text += fmt.Sprintf(" %q", r.Name)
	}
	if r.Grant != "" {
		return text + " grants " + strings.ToLower(r.Grant)
	}
	return text + " lists the action"
}

// LimitOf returns the rate limit of a principal, if it has one. Masters have none, and nobody has one
// in audit mode.
func (t *Table) LimitOf(p Principal) (Limit, bool) {
	if len(t.policy.Limits) == 0 || t.fallback != nil || p.In(GroupMaster) {
		return Limit{}, false
	}
	for _, name := range subjectsOf(p) {
		if s := t.subjects[name]; s != nil && s.limit != nil {
			limit := *s.limit
			limit.Principals = slices.Clone(limit.Principals)
			return limit, true
		}
	}
	return Limit{}, false
}

// For returns the part of the policy that concerns p. It decides for p as the whole does, and names
// no other principal. For the table of Default it returns nil.
func (t *Table) For(p Principal) *Policy { return plain.Clone(t.partFor(p)) }

// partFor is For with a result that shares the table's memory.
func (t *Table) partFor(p Principal) *Policy {
	if t.builtIn {
		return nil
	}
	concerns := func(text string) bool {
		s := subjectNamed(text)
		return text == "*" || s.group && p.In(s.name) || !s.group && s.name == p.Name
	}
	everybody := []string{"*"}
	out := &Policy{Mode: t.policy.Mode}
	for _, r := range t.policy.Rules {
		if slices.ContainsFunc(r.Principals, concerns) {
			r.Principals, r.Users = everybody, r.usersFor(&p)
			out.Rules = append(out.Rules, r)
		}
	}
	if l, ok := t.LimitOf(p); ok {
		l.Principals = everybody
		out.Limits = []Limit{l}
	}
	t.copyTerms(out, p)
	return out
}
