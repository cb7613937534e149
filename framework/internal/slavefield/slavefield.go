// Package slavefield reads the fields that placement constraints name, for the launcher and Marathon.
package slavefield

import (
	"math"
	"strconv"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// Subject translates a field for the master.
func Subject(field string) (of offer.ConstraintSubject, attribute string) {
	switch field {
	case "@hostname", "hostname":
		return offer.OfHostname, ""
	case "@region":
		return offer.OfRegion, ""
	case "@zone":
		return offer.OfZone, ""
	case "@cpus":
		return offer.OfCPUs, ""
	}
	return offer.OfAttribute, field
}

// NormalizeNumber formats a number as attributes do, so that 1, 1.0 and 1.0004 are equal.
func NormalizeNumber(text string) string {
	f, err := strconv.ParseFloat(text, 64)
	if err != nil || math.IsInf(f, 0) || math.IsNaN(f) {
		return text
	}
	if s, err := resource.FromFloat(f); err == nil {
		return s.String()
	}
	return text
}

// Text returns the value of an attribute of any type, as constraints compare it.
func Text(a *offer.Attribute) string {
	switch {
	case a.Scalar != nil:
		return a.Scalar.String()
	case len(a.Ranges) > 0:
		return a.Ranges.String()
	}
	return a.Text
}
