package offer

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/meros-project/meros/internal/base/textcheck"
	"github.com/meros-project/meros/offer/resource"
)

// MaxAttributes bounds the attributes of one slave.
const MaxAttributes = 256

// PartitionAttribute is the one attribute that a slave may repeat to good effect: Equals and Matches
// accept any of its values. All other tests see only the first value of an attribute.
const PartitionAttribute = "partition"

// ParseAttributes reads the text form `rack:r1;level:10;ports:[1-2,5-6]`: a value that is a number becomes a scalar, one in brackets becomes
// ranges, everything else is text, colons included. Text that begins with '[' is read as a JSON array of
// Mesos' Attribute messages.
func ParseAttributes(text string) ([]Attribute, error) {
	if strings.HasPrefix(strings.TrimSpace(text), "[") {
		return parseAttributesJSON(text)
	}
	var list []Attribute
	for part := range strings.SplitSeq(text, ";") {
		part = strings.TrimSpace(part)
		if part == "" {
			continue
		}
		name, value, ok := strings.Cut(part, ":")
		name, value = strings.TrimSpace(name), strings.TrimSpace(value)
		if !ok || value == "" {
			return nil, fmt.Errorf("attribute %.60q: want NAME:VALUE", part)
		}
		a := Attribute{Name: name}
		if strings.HasPrefix(value, "[") {
			r, err := resource.ParseRanges(value)
			if err != nil {
				return nil, fmt.Errorf("attribute %.60q: %w", name, err)
			}
			if err := a.setRanges(r); err != nil {
				return nil, err
			}
		} else if n, err := resource.ParseScalar(value); err == nil {
			a.Scalar = &n
		} else {
			a.Text = value
		}
		list = append(list, a)
	}
	return list, ValidateAttributes(list)
}

func (a *Attribute) setRanges(r resource.Ranges) error {
	for _, one := range r {
		if one.Begin > one.End {
			return fmt.Errorf("attribute %.60q: range %d-%d must not end before it begins", a.Name, one.Begin, one.End)
		}
	}
	a.Ranges = r.Normalize()
	return nil
}

func parseAttributesJSON(text string) ([]Attribute, error) {
	var in []struct {
		Name, Type string
		Text       *struct{ Value string }
		Scalar     *struct{ Value *resource.Scalar }
		Ranges     *struct{ Range []struct{ Begin, End uint64 } }
	}
	if err := json.Unmarshal([]byte(text), &in); err != nil {
		return nil, fmt.Errorf("attributes: %w (allowed: a JSON array of objects with name, type and text, scalar or ranges)", err)
	}
	var list []Attribute
	for _, j := range in {
		a := Attribute{Name: j.Name}
		switch kind := strings.ToUpper(j.Type); {
		case kind == "TEXT" && j.Text != nil:
			a.Text = j.Text.Value
		case kind == "SCALAR" && j.Scalar != nil:
			a.Scalar = j.Scalar.Value
		case kind == "RANGES" && j.Ranges != nil:
			var r resource.Ranges
			for _, one := range j.Ranges.Range {
				r = append(r, resource.Range{Begin: one.Begin, End: one.End})
			}
			if err := a.setRanges(r); err != nil {
				return nil, err
			}
		default:
			return nil, fmt.Errorf("attribute %.60q: type is %.60q (allowed: TEXT, SCALAR or RANGES, with the field of that name)", j.Name, j.Type)
		}
		list = append(list, a)
	}
	return list, ValidateAttributes(list)
}

// ValidateAttributes checks names, bounds, and that each attribute has exactly one value.
func ValidateAttributes(list []Attribute) error {
	if len(list) > MaxAttributes {
		return fmt.Errorf("attributes: %d of them (allowed: at most %d)", len(list), MaxAttributes)
	}
	for i := range list {
		a := &list[i]
		if err := ValidateID("attribute name", a.Name); err != nil {
			return err
		}
		values := 0
		for _, set := range []bool{a.Text != "", a.Scalar != nil, len(a.Ranges) > 0} {
			if set {
				values++
			}
		}
		if values != 1 {
			return fmt.Errorf("attribute %q: has %d values (allowed: exactly one of text, scalar and ranges)", a.Name, values)
		}
		if len(a.Text) > 4096 {
			return fmt.Errorf("attribute %q: text has %d bytes (allowed: at most 4096)", a.Name, len(a.Text))
		}
		if why := textcheck.Readable("attribute "+a.Name, a.Text, MaxText); why != "" {
			return Refuse(ReasonInvalidField, why)
		}
	}
	return nil
}

// String writes the text form that ParseAttributes reads.
func (a Attribute) String() string {
	switch {
	case a.Scalar != nil:
		return a.Name + ":" + a.Scalar.String()
	case len(a.Ranges) > 0:
		return a.Name + ":" + a.Ranges.String()
	}
	return a.Name + ":" + a.Text
}
