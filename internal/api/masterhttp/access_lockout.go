package masterhttp

import (
	"fmt"
	"slices"
	"strings"

	"github.com/meros-project/meros/offer"
)

// KeepSlaves is the parameter with which a PUT of the policy is refused if it would lock out every
// connected slave.
const KeepSlaves = "keep_slaves"

// A Lockout lists the connected peers that a new policy would disconnect.
type Lockout struct {
	Slaves          []string // the principal of each
	Frameworks      []string // the name of each
	ConnectedSlaves int      // also those that stay
}

func (l Lockout) hitsEverySlave() bool {
	return len(l.Slaves) > 0 && len(l.Slaves) == l.ConnectedSlaves
}

func (l Lockout) refusal() error {
	return offer.Refuse(offer.ReasonConditionFailed,
		"policy: would lock out every connected slave, since no rule grants slave to "+listDistinct(l.Slaves))
}

func (l Lockout) warnings() (out []string) {
	if len(l.Slaves) > 0 {
		out = append(out, fmt.Sprintf("the policy locks out %d of %d connected slaves, since no rule grants slave to %s",
			len(l.Slaves), l.ConnectedSlaves, listDistinct(l.Slaves)))
	}
	if len(l.Frameworks) > 0 {
		out = append(out, "the policy disconnects these frameworks, since it denies their name or one of their roles: "+listDistinct(l.Frameworks))
	}
	return out
}

func listDistinct(names []string) string {
	const maxListed = 5
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	text := strings.Join(names[:min(len(names), maxListed)], ", ")
	if more := len(names) - maxListed; more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}
