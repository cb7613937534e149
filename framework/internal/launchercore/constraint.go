package launchercore

import (
	"strconv"
	"strings"

	"github.com/meros-project/meros/framework/internal/slavefield"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

// A rule is a compiled constraint. Classes with the same constraint share it.
type rule struct {
	core.Constraint
	key     core.Constraint // as it was submitted
	refs    int
	pattern *offer.Constraints // that the attribute patternSubject matches
	number  int
	memo    map[string]bool // cached results of the pattern, by value
}

const maxMemo = 4096

// patternSubject names the attribute in which a rule hands a text to its pattern.
const patternSubject = "text"

func compileConstraint(c core.Constraint) (*rule, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	r := &rule{Constraint: c, key: c}
	if c.Field == "hostname" {
		r.Field = core.FieldHostname
	}
	switch c.Op {
	case core.GroupBy, core.MaxPer:
		r.number, _ = strconv.Atoi(c.Value) // 0 if it is empty
	case core.Like, core.Unlike:
		matches := offer.Constraint{Attribute: patternSubject, Op: offer.Matches, Value: c.Value}
		r.pattern, _ = offer.CompileConstraints([]offer.ConstraintGroup{{matches}}) // validated
		r.memo = map[string]bool{}
	case core.Is:
		r.Value = slavefield.NormalizeNumber(c.Value)
	}
	return r, nil
}

// dependsOnSet reports whether the rule's result depends on where the set's other tasks are.
func (r *rule) dependsOnSet() bool {
	return r.Op == core.Unique || r.Op == core.GroupBy || r.Op == core.MaxPer || r.Op == core.Cluster && r.Value == ""
}

// widens reports whether a placement can make a rejected value acceptable.
func (r *rule) widens() bool { return r.Op == core.GroupBy }

// passes reports whether the rule allows a slave whose field has the value v. n tasks of the set
// already have that value, and the set has set tasks in all.
func (r *rule) passes(v value, n int, t *tally, set int) bool {
	if !v.known {
		return r.Op == core.Unlike
	}
	switch r.Op {
	case core.Unique:
		return n == 0
	case core.MaxPer:
		return n < r.number
	case core.Cluster:
		if r.Value != "" {
			return r.acceptsAny(v)
		}
		return t.placed == 0 || n > 0
	case core.Is, core.Like:
		return r.acceptsAny(v)
	case core.Unlike:
		return !r.match(v.text)
	}
	return r.passesGroupBy(n, t, set)
}

// acceptsAny reports whether the slave has a value that the rule asks for.
func (r *rule) acceptsAny(v value) bool {
	for text := range strings.SplitSeq(v.text+v.further, valueSeparator) {
		if r.Op == core.Like && r.match(text) || r.Op != core.Like && text == r.Value {
			return true
		}
	}
	return false
}

// passesGroupBy reports whether one more task on a value with n tasks keeps the set evenly spread.
func (r *rule) passesGroupBy(n int, t *tally, set int) bool {
	if r.number == 0 {
		return n == 0 || n == t.least()
	}
	if n == 0 && t.groups() >= r.number {
		return false
	}
	each, rest := r.share(t, set)
	return n < each || n == each && t.above(each) < rest
}

func (r *rule) match(text string) bool {
	is, known := r.memo[text]
	if !known {
		if len(r.memo) >= maxMemo {
			clear(r.memo)
		}
		is = r.pattern.Pass(&offer.Slave{Attributes: []offer.Attribute{{Name: patternSubject, Text: text}}})
		r.memo[text] = is
	}
	return is
}

// A value is that of a field on a slave.
type value struct {
	text  string
	known bool
	// further has the slave's partitions after the first, each behind a valueSeparator. It is a
	// string so that values stay comparable.
	further string
}

// valueSeparator is not allowed in an attribute.
const valueSeparator = "\x00"

// valueOf returns the value of a constraint's field on a slave.
func valueOf(field, hostname string, domain offer.Domain, attributes []offer.Attribute) value {
	text := ""
	switch field {
	case core.FieldHostname:
		text = hostname
	case core.FieldRegion:
		text = domain.Region
	case core.FieldZone:
		text = domain.Zone
	case core.FieldCPUs: // offers do not say
	default:
		return attributeValue(field, attributes)
	}
	return value{text: text, known: text != ""}
}

func attributeValue(name string, attributes []offer.Attribute) (v value) {
	for i := range attributes {
		switch a := &attributes[i]; {
		case a.Name != name:
		case !v.known:
			v = value{text: slavefield.Text(a), known: true}
		case name == offer.PartitionAttribute:
			v.further += valueSeparator + slavefield.Text(a)
		}
	}
	return v
}
