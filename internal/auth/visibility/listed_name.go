package visibility

import (
	"fmt"
	"slices"

	"github.com/meros-project/meros/offer/access"
)

// EntryListing names the first entry of a policy that lists a principal by name, and so applies to its
// namesakes too. It passes over the rules that isOwn accepts, and returns "" if there is no entry.
func EntryListing(p *access.Policy, name string, isOwn func(access.Rule) bool) string {
	for i, r := range p.Rules {
		if slices.Contains(r.Principals, name) && !isOwn(r) {
			return fmt.Sprintf("rule %d", i+1)
		}
	}
	for i, r := range p.Names {
		if slices.Contains(r.Principals, name) {
			return fmt.Sprintf("names entry %d", i+1)
		}
	}
	for i, a := range p.Admission {
		if slices.Contains(a.Principals, name) {
			return fmt.Sprintf("admission entry %d", i+1)
		}
	}
	return ""
}
