package access

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

const (
	defaultUser = ":default"
	ownUser     = ":own" // Principal.User
)

// Compile checks a policy's values and indexes its rules. The table has its own copy of p.
// Unlike Validate, it accepts a policy without an admin.
func Compile(p *Policy) (*Table, error) {
	p = plain.Clone(p)
	t := &Table{policy: p, subjects: map[subjectName]*subject{}, assigned: map[string]bool{}}
	switch Mode(strings.ToLower(string(p.Mode))) {
	case "", Enforce:
	case AuditOnly:
		t.fallback = Default()
	default:
		return nil, invalid("mode", p.Mode, "enforce, audit")
	}
	if n := max(len(p.Rules), len(p.Limits)); n > MaxRules {
		return nil, offer.Refuse(offer.ReasonTooLarge, fmt.Sprintf("policy: has %d rules or limits (allowed: at most %d)", n, MaxRules))
	}
	c := compiler{Table: t}
	for i := range p.Rules {
		if err := c.addRule(fmt.Sprintf("rule %d: ", i+1), int32(i+1), &p.Rules[i]); err != nil {
			return nil, err
		}
		for _, text := range slices.Concat(p.Rules[i].Apps, p.Rules[i].Roles) {
			t.assign(text)
		}
	}
	for i, l := range p.Limits {
		if err := c.addLimit(fmt.Sprintf("limit %d: ", i+1), l); err != nil {
			return nil, err
		}
	}
	if err := c.addTerms(); err != nil {
		return nil, err
	}
	return t, nil
}

type compiler struct {
	*Table
	size int
}

func invalid[T ~string](field string, value T, allowed string) error {
	return offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("policy: %s %.80q: is not valid (allowed: %s)", field, value, allowed))
}

func plainText(s string) bool {
	return s != "" && len(s) <= maxText && utf8.ValidString(s) && strings.TrimSpace(s) == s && !strings.ContainsFunc(s, unicode.IsControl)
}

func (c *compiler) grow(n int) error {
	if c.size += n; c.size > maxEntries {
		return offer.Refuse(offer.ReasonTooLarge, fmt.Sprintf("policy: is too large (allowed: %d combinations of principal, action and object)", maxEntries))
	}
	return nil
}

func (c *compiler) subjectsOf(where string, principals []string) ([]*subject, error) {
	const allowed = "a name of up to 255 bytes, group:NAME, or * alone"
	if len(principals) == 0 {
		return nil, invalid(where+"principals", "", "a list, each entry "+allowed)
	}
	if err := c.grow(4 * len(principals)); err != nil {
		return nil, err
	}
	out := make([]*subject, len(principals))
	for i, text := range principals {
		name := subjectNamed(text)
		if !plainText(name.name) || text != "*" && strings.Contains(text, "*") {
			return nil, invalid(where+"principals", text, allowed)
		}
		if c.subjects[name] == nil {
			c.subjects[name] = &subject{}
		}
		out[i] = c.subjects[name]
	}
	return out, nil
}

func (c *compiler) addLimit(where string, l Limit) error {
	subjects, err := c.subjectsOf(where, l.Principals)
	switch {
	case err != nil:
		return err
	case !(l.Rate >= 0.01 && l.Rate <= 1e6):
		return invalid(where+"rate", fmt.Sprint(l.Rate), "0.01 to 1000000 requests per second")
	case l.Burst < 0 || l.Burst > 1e6:
		return invalid(where+"burst", fmt.Sprint(l.Burst), "1 to 1000000")
	}
	l.Burst = cmp.Or(l.Burst, int(math.Ceil(l.Rate)))
	for _, s := range subjects {
		s.limit = cmp.Or(s.limit, &l)
	}
	return nil
}

// objectFields are the names of a rule's lists, by scope.
var objectFields = [...]string{onRole: "roles", onUser: "users", onFramework: "frameworks", onApp: "apps", onJob: "jobs", onObject: "objects", onSecret: "secrets",
	onPrincipal: "task_principals"}

func (c *compiler) addRule(where string, number int32, r *Rule) error {
	if r.Name != "" && !plainText(r.Name) {
		return invalid(where+"name", r.Name, "up to 255 bytes of text")
	}
	subjects, err := c.subjectsOf(where, r.Principals)
	if err != nil {
		return err
	}
	lists := [...][]string{onRole: r.Roles, onUser: r.Users, onFramework: r.Frameworks, onApp: r.Apps, onJob: r.Jobs, onObject: r.Objects, onSecret: r.Secrets,
		onPrincipal: r.TaskPrincipals}
	var patterns [len(lists)][]pattern
	for s, list := range lists {
		for _, text := range list {
			p, allowed := parsePattern(scope(s), text)
			if allowed != "" {
				return invalid(where+objectFields[s], text, allowed)
			}
			patterns[s] = append(patterns[s], p)
		}
	}
	actions, err := actionsOf(where, r, &patterns)
	if err != nil {
		return err
	}
	for _, a := range actions {
		list := patterns[actionTable[a].scope]
		if actionTable[a].action == UseService && r.Grant != "" {
			// Controllers, Marathon, Chronos and the batch launcher check each request themselves.
			list = slices.Clone(list)
			for _, text := range r.Objects {
				if kind, _, ok := strings.Cut(text, "/"); ok {
					list = append(list, pattern{matchName, kind})
				}
			}
			if len(r.Apps) > 0 {
				list = append(list, pattern{matchName, "marathon"})
			}
			if len(r.Jobs) > 0 {
				list = append(list, pattern{matchName, "chronos"}, pattern{matchName, frameworknames.Batch})
			}
		}
		if err := c.grow(len(subjects) * len(list)); err != nil {
			return err
		}
		for _, s := range subjects {
			for _, p := range list {
				s.add(a, p, number)
			}
		}
	}
	return nil
}

// actionsOf returns the rows of the actions that a rule allows, and adds the objects that it implies.
func actionsOf(where string, r *Rule, patterns *[onSecret + 1][]pattern) (actions []int, err error) {
	grant := grantOf(strings.ToLower(r.Grant))
	if grant != 0 && len(r.Actions) > 0 {
		return nil, offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf(
			"policy: %sgrant %q and actions: are both set (allowed: either a grant or a list of actions)", where, r.Grant))
	}
	if grant == 0 && (r.Grant != "" || len(r.Actions) == 0) {
		return nil, invalid(where+"grant", r.Grant, "admin, operator, tenant, viewer or slave; or no grant and a list of actions")
	}
	var used [onSecret + 1]bool
	for _, name := range r.Actions {
		a := indexOf(Action(strings.ToLower(string(name))))
		if a < 0 {
			return nil, invalid(where+"actions", name, strings.ReplaceAll(strings.Trim(fmt.Sprint(Actions()), "[]"), " ", ", "))
		}
		s := actionTable[a].scope
		if s != onCluster && len(patterns[s]) == 0 {
			return nil, invalid(where+objectFields[s], "", "a list of the objects for "+string(actionTable[a].action))
		}
		actions, used[s] = append(actions, a), true
	}
	for s := onRole; s <= onSecret; s++ {
		// A list that restricts nothing would mislead its author.
		if len(patterns[s]) > 0 && !used[s] && grant != tenant {
			return nil, offer.Refuse(offer.ReasonInvalidField, "policy: "+where+objectFields[s]+
				": would have no effect (allowed: with the grant tenant, or with an action that applies to "+objectFields[s]+")")
		}
		if grant != 0 && grant != tenant {
			patterns[s] = []pattern{{match: matchAll}}
		}
	}
	patterns[onCluster] = []pattern{{match: matchAll}}
	if grant == tenant {
		patterns[onFramework] = append(patterns[onFramework], pattern{match: matchOwn})
		if len(patterns[onUser]) == 0 {
			patterns[onUser] = []pattern{{match: matchExact}}
		}
	}
	for a, row := range actionTable {
		if (row.grants|admin)&grant != 0 {
			actions = append(actions, a)
		}
	}
	return actions, nil
}

// parsePattern reads one entry of a list of objects. For a bad one it says what is allowed.
func parsePattern(s scope, text string) (p pattern, allowed string) {
	switch {
	case !plainText(text):
		return p, "1 to 255 bytes of text"
	case text == "**" || text == "*" && s != onRole:
		return pattern{match: matchAll}, ""
	}
	prefix, star := strings.CutSuffix(text, "*")
	switch s {
	case onRole:
		if resource.ValidateRole(text) != nil || text != "*" && strings.Contains(text, "*") {
			return p, "a role such as team/web, which includes the roles below it; * for the default role; ** for all roles"
		}
	case onUser:
		switch {
		case text == defaultUser:
			text = ""
		case text == ownUser:
			return pattern{match: matchOwn}, ""
		case text == principalUser:
			return pattern{match: matchOwner}, ""
		case strings.ContainsAny(text, "* ") || text[0] == ':':
			return p, "a user's name, :default, :own, :principal or *"
		}
	case onFramework:
		kind, value, _ := strings.Cut(text, ":")
		m, known := map[string]match{"id": matchExact, "owner": matchOwner, "name": matchName}[strings.ToLower(kind)]
		switch {
		case strings.EqualFold(text, "own"):
			return pattern{match: matchOwn}, ""
		case !known || value == "" || star:
			return p, "own, owner:PRINCIPAL, id:ID, name:NAME or *"
		}
		return pattern{m, value}, ""
	case onSecret:
		switch text = strings.TrimSuffix(text, "/"); {
		case star && offer.ValidateSecretName(prefix+"x") == nil:
			return pattern{matchPrefix, prefix}, ""
		case offer.ValidateSecretName(text) != nil:
			return p, "a name such as team-a, which includes team-a/db; a prefix such as team-*; or *"
		}
	case onPrincipal:
		if (offer.PrincipalRef{Name: text}).Validate() != nil {
			return p, "a name of lower-case letters, digits, dots and dashes; or *"
		}
	case onObject:
		switch kind, name, _ := strings.Cut(text, "/"); {
		case kind == "" || name == "" || strings.Contains(name, "/") || strings.Contains(prefix, "*") || text != strings.ToLower(text):
			return p, "KIND/NAME in lower case; a prefix such as KIND/team-* or KIND/*; or *"
		case star:
			return pattern{matchPrefix, prefix}, ""
		}
	case onApp, onJob:
		switch {
		case s == onApp && (text[0] != '/' || strings.Contains(prefix, "*")):
			return p, "an ID such as /team, which includes the IDs below it; a prefix such as /team-*; or *"
		case strings.Contains(prefix, "*"):
			return p, "a name, a prefix such as team-*, or *"
		case s == onApp && prefix == "/":
			return pattern{match: matchAll}, ""
		case star:
			return pattern{matchPrefix, prefix}, ""
		case s == onApp:
			text = strings.TrimSuffix(text, "/")
		}
	}
	return pattern{matchExact, text}, ""
}

// add records that a rule allows an action on a pattern, unless an earlier rule does.
func (s *subject) add(action int, p pattern, rule int32) {
	switch p.match {
	case matchAll:
		s.all[action] = cmp.Or(s.all[action], rule)
	case matchOwn:
		s.own[action] = cmp.Or(s.own[action], rule)
	default:
		s.listed |= 1 << action
		switch i := slices.IndexFunc(s.few, func(l listing) bool { return l.rule == rule && l.pattern == p }); {
		case i >= 0:
			s.few[i].actions |= 1 << action
		case len(s.few) < maxListings && s.many == nil:
			s.few = append(s.few, listing{p, 1 << action, rule})
		default:
			for _, l := range append(s.few, listing{p, 1 << action, rule}) {
				s.index(l)
			}
			s.few = nil
		}
		if p.match == matchPrefix && !slices.Contains(s.prefixes, uint8(len(p.text))) {
			s.prefixes = append(s.prefixes, uint8(len(p.text)))
		}
	}
}

func (s *subject) index(l listing) {
	if s.many == nil {
		s.many = new([len(actionTable)][matchName + 1]map[string]int32)
	}
	for action := range actionTable {
		if rules := &s.many[action][l.pattern.match]; l.actions&(1<<action) != 0 {
			if *rules == nil {
				*rules = map[string]int32{}
			}
			(*rules)[l.pattern.text] = cmp.Or((*rules)[l.pattern.text], l.rule)
		}
	}
}
