package offer

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"

	"github.com/meros-project/meros/internal/base/textcheck"
	"github.com/meros-project/meros/offer/resource"
)

// Limits of a framework's constraints, which keep them cheap to store and to evaluate.
const (
	// MaxConstraintGroups bounds the alternatives of one role.
	MaxConstraintGroups = 64
	// MaxConstraints bounds the constraints of one group.
	MaxConstraints = 64
	// MaxConstraintBytes bounds a value, a pattern among them.
	MaxConstraintBytes = 256
	// MaxPatternSize bounds the instructions of one compiled pattern.
	MaxPatternSize = 1000
	// MaxPatternsSize bounds the instructions of all patterns of a role together.
	MaxPatternsSize = 20_000
)

// A ConstraintSubject is the property of a slave that a Constraint tests.
type ConstraintSubject uint8

// The subjects. All but the first are strings, and an empty one counts as missing.
const (
	// OfAttribute is the first attribute of the slave with the constraint's name; but see
	// PartitionAttribute.
	OfAttribute ConstraintSubject = iota
	// OfHostname is the slave's hostname.
	OfHostname
	// OfRegion is the region of the slave's fault domain.
	OfRegion
	// OfZone is the zone of the slave's fault domain.
	OfZone
	// OfCPUs is the number of all cpus of the slave, free or not, as resource.Scalar writes it. It is
	// for the units of demands, and missing in the constraints of a role.
	OfCPUs
)

// A ConstraintOp is the test that a Constraint applies. The zero value is not valid.
type ConstraintOp uint8

// The operations. The last four test strings: scalar and range attributes pass them all, so the
// framework must check those itself.
const (
	// Exists requires the subject to be present.
	Exists ConstraintOp = iota + 1
	// NotExists requires it to be missing.
	NotExists
	// Equals requires this value. A missing subject fails.
	Equals
	// NotEquals requires another value. A missing subject passes.
	NotEquals
	// Matches requires the regular expression to match the whole value. A missing subject fails.
	Matches
	// NotMatches requires it not to match the whole value. A missing subject passes.
	NotMatches
)

var constraintOps = [...]string{Exists: "exists", NotExists: "not exists", Equals: "equals", NotEquals: "not equals", Matches: "matches",
	NotMatches: "not matches"}

// String returns the operation in words.
func (op ConstraintOp) String() string {
	if op < Exists || op > NotMatches {
		return fmt.Sprintf("operation %d", uint8(op))
	}
	return constraintOps[op]
}

// A Constraint is one requirement on a slave. Mesos: AttributeConstraint.
type Constraint struct {
	Of        ConstraintSubject
	Attribute string // the name, OfAttribute only
	Op        ConstraintOp
	Value     string // text, or a regular expression in RE2 syntax; empty for Exists and NotExists
}

// A ConstraintGroup is constraints that must all hold. The groups of a role are alternatives.
type ConstraintGroup []Constraint

// String prints the constraint for operators: attribute "rack" equals "r1".
func (c Constraint) String() string {
	subject := fmt.Sprintf("attribute %q", c.Attribute)
	switch c.Of {
	case OfHostname:
		subject = "hostname"
	case OfRegion:
		subject = "region"
	case OfZone:
		subject = "zone"
	case OfCPUs:
		subject = "total of cpus"
	}
	if c.Op == Exists || c.Op == NotExists {
		return subject + " " + c.Op.String()
	}
	return fmt.Sprintf("%s %s %q", subject, c.Op, c.Value)
}

// Validate checks subject, name, operation and value, and that a pattern is a regular expression within the bounds.
func (c Constraint) Validate() error {
	_, _, err := c.compile()
	return err
}

// Validate checks that there are constraints, not too many, and each of them.
func (g ConstraintGroup) Validate() error {
	_, err := CompileConstraints([]ConstraintGroup{g})
	return err
}

func (c *Constraint) compile() (*regexp.Regexp, int, error) {
	bad := func(field, value, why string) (*regexp.Regexp, int, error) {
		if len(value) > 64 {
			value = value[:64] + "..."
		}
		return nil, 0, fmt.Errorf("constraint %s %q: %s", field, value, why)
	}
	switch {
	case c.Of > OfCPUs:
		return bad("subject", fmt.Sprint(uint8(c.Of)), "must be attribute, hostname, region, zone or cpus (0 to 4)")
	case c.Of != OfAttribute && c.Attribute != "":
		return bad("attribute", c.Attribute, "must be empty for a constraint of the hostname, the region or the zone")
	case c.Op < Exists || c.Op > NotMatches:
		return bad("operation", fmt.Sprint(uint8(c.Op)), "must be exists, not exists, equals, not equals, matches or not matches (1 to 6)")
	case (c.Op == Exists || c.Op == NotExists) && c.Value != "":
		return bad("value", c.Value, "must be empty for "+c.Op.String())
	case len(c.Value) > MaxConstraintBytes:
		return bad("value", c.Value, fmt.Sprintf("has %d bytes (allowed: at most %d)", len(c.Value), MaxConstraintBytes))
	}
	if c.Of == OfAttribute {
		if err := ValidateID("constraint attribute", c.Attribute); err != nil {
			return nil, 0, err
		}
	}
	if c.Op != Matches && c.Op != NotMatches {
		return nil, 0, nil
	}
	tree, err := syntax.Parse(c.Value, syntax.Perl)
	if err != nil {
		return bad("value", c.Value, err.Error())
	}
	// Compiling what nested repetitions blow up is what must be bounded, so their size is estimated before.
	size := textcheck.PatternSize(tree)
	if size <= 4*MaxPatternSize {
		prog, err := syntax.Compile(tree.Simplify())
		if err != nil {
			return bad("value", c.Value, err.Error())
		}
		size = len(prog.Inst)
	}
	if size > MaxPatternSize {
		return bad("value", c.Value, fmt.Sprintf("compiles to %d instructions or more (allowed: at most %d)", size, MaxPatternSize))
	}

	// Go compiles a pattern that begins with \A a second time, for its one-pass matcher, which has a copy
	// of the character class in each instruction. A group around the pattern prevents that.
	whole := `\A(?:` + c.Value + `)\z`
	if size*countClassRanges(tree) > maxOnePassRanges {
		whole = "(" + whole + ")"
	}
	re, err := regexp.Compile(whole)
	if err != nil {
		return bad("value", c.Value, err.Error())
	}
	return re, size, nil
}

// maxOnePassRanges bounds the copies of character ranges, of 12 bytes each, in a one-pass matcher. That
// matcher is faster for the usual patterns, which stay below this.
const maxOnePassRanges = 1024

// countClassRanges counts the ranges in a pattern's character classes: one in [a-z], hundreds in \pL.
func countClassRanges(t *syntax.Regexp) (n int) {
	if t.Op == syntax.OpCharClass {
		return len(t.Rune) / 2
	}
	for _, sub := range t.Sub {
		n += countClassRanges(sub)
	}
	return n
}

// Constraints are the groups of a role, compiled. It is immutable.
type Constraints struct {
	groups [][]compiled
	byHost bool
}

type compiled struct {
	Constraint
	pattern *regexp.Regexp
}

// CompileConstraints validates groups and makes them ready for use. No groups give nil, which every slave passes.
func CompileConstraints(groups []ConstraintGroup) (*Constraints, error) {
	if len(groups) == 0 {
		return nil, nil
	}
	if len(groups) > MaxConstraintGroups {
		return nil, fmt.Errorf("constraints: %d groups (allowed: at most %d)", len(groups), MaxConstraintGroups)
	}
	out, size := &Constraints{}, 0
	for i, g := range groups {
		if len(g) == 0 || len(g) > MaxConstraints {
			return nil, fmt.Errorf("constraints: group %d has %d constraints (allowed: 1 to %d)", i, len(g), MaxConstraints)
		}
		var list []compiled
		for j := range g {
			pattern, n, err := g[j].compile()
			if err != nil {
				return nil, fmt.Errorf("group %d: %w", i, err)
			}
			if size += n; size > MaxPatternsSize {
				return nil, fmt.Errorf("group %d: constraint value %q: the patterns of the role compile to more than %d instructions together (allowed: at most %d)",
					i, g[j].Value, size-n, MaxPatternsSize)
			}
			out.byHost = out.byHost || g[j].Of == OfHostname
			list = append(list, compiled{g[j], pattern})
		}
		out.groups = append(out.groups, list)
	}
	return out, nil
}

// ByHostname reports whether the verdict can differ between slaves that differ in nothing but their hostname.
func (c *Constraints) ByHostname() bool { return c != nil && c.byHost }

// Pass reports whether a slave passes any group. No attribute but those that are named, the hostname and the domain matter.
func (c *Constraints) Pass(s *Slave) bool {
	return c == nil || slices.ContainsFunc(c.groups, func(g []compiled) bool {
		return !slices.ContainsFunc(g, func(x compiled) bool { return !x.holds(s) })
	})
}

// subject returns what of a slave the constraint looks at, whether it has that, and whether it is a text.
func (c *compiled) subject(s *Slave) (text string, exists, isText bool) {
	isText = true
	switch c.Of {
	case OfHostname:
		text = s.Hostname
	case OfRegion:
		text = s.Domain.Region
	case OfZone:
		text = s.Domain.Zone
	case OfCPUs:
		if cpus := s.Resources.NonRevocable().Scalar(resource.CPUs); cpus > 0 {
			text = cpus.String()
		}
	default:
		i := slices.IndexFunc(s.Attributes, func(a Attribute) bool { return a.Name == c.Attribute })
		if i >= 0 {
			a := &s.Attributes[i]
			text, exists, isText = a.Text, true, a.Scalar == nil && len(a.Ranges) == 0
		}
	}
	return text, exists || text != "", isText
}

func (c *compiled) holds(s *Slave) bool {
	asksForValue := c.Op == Equals || c.Op == Matches
	if !asksForValue || c.Attribute != PartitionAttribute {
		return c.accepts(c.subject(s))
	}
	return slices.ContainsFunc(s.Attributes, func(a Attribute) bool {
		return a.Name == c.Attribute && c.accepts(a.Text, true, a.Scalar == nil && len(a.Ranges) == 0)
	})
}

func (c *compiled) accepts(text string, exists, isText bool) bool {
	switch c.Op {
	case Exists:
		return exists
	case NotExists:
		return !exists
	}
	if exists && !isText {
		return true
	}
	switch c.Op {
	case Equals:
		return exists && text == c.Value
	case NotEquals:
		return !exists || text != c.Value
	case Matches:
		return exists && c.pattern.MatchString(text)
	}
	return !exists || !c.pattern.MatchString(text)
}

// A Miss explains why a slave fails a role's constraints.
type Miss struct {
	Group      int        // of the role's alternatives, from 0: the first of those in which the fewest constraints fail
	Failed     int        // how many of its constraints fail
	Constraint Constraint // the first of them
	Value      string     // what the slave has instead
	Missing    bool       // it has no such attribute, hostname, region or zone
}

// Nearest returns why a slave fails, for the group that it comes closest to passing. It returns
// false if the slave passes.
func (c *Constraints) Nearest(s *Slave) (miss Miss, missed bool) {
	if c.Pass(s) {
		return Miss{}, false
	}
	for i, g := range c.groups {
		m := Miss{Group: i}
		for j := range g {
			if g[j].holds(s) {
				continue
			}
			if m.Failed++; m.Failed == 1 {
				text, exists, _ := g[j].subject(s)
				m.Constraint, m.Value, m.Missing = g[j].Constraint, text, !exists
			}
		}
		if i == 0 || m.Failed < miss.Failed {
			miss = m
		}
	}
	return miss, true
}
