package marathoncore

import (
	"regexp"
	"slices"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

// The launcher cannot tell Marathon's kill of an unhealthy instance from any other, and would put the
// replacement in the same place. So the replacement gets a preference for other hosts. That delays
// nothing and affects no other instance, which matters when an app fails everywhere.

// sickHosts are the hosts on which an instance's predecessors were unhealthy, the latest first.
type sickHosts []string

// noteSickHost makes the replacement of an unhealthy instance prefer another host.
func (i *instance) noteSickHost(failed *health) {
	a := i.app
	if i.replaced || i.def().Resident() { // it has a replacement, or cannot move
		return
	}

	hosts := sickHosts{i.at.Hostname}
	if !failed.graceEnded { // or two sick hosts would take turns
		for _, host := range i.avoided {
			if host != i.at.Hostname && len(hosts) < offer.MaxPreferences {
				hosts = append(hosts, host)
			}
		}
	}

	a.toAvoid = append(a.toAvoid, hosts)
	surplus := max(len(a.toAvoid)-a.target(), 0)
	a.toAvoid = a.toAvoid[surplus:]
}

// avoidSickHosts adds the preferences of a pending replacement to a new instance's task. They outweigh
// the app's own, which may name the sick host.
func (i *instance) avoidSickHosts(t *core.Task) {
	a := i.app
	if len(a.toAvoid) == 0 {
		return
	}
	i.avoided = a.toAvoid[0]
	a.toAvoid = a.toAvoid[1:]

	var elsewhere []core.Constraint
	for _, host := range i.avoided {
		other := core.Constraint{Field: core.FieldHostname, Op: core.Unlike, Value: regexp.QuoteMeta(host)}
		if other.ValidatePreference() == nil { // a pattern's size is limited
			elsewhere = append(elsewhere, other)
		}
	}
	all := slices.Concat(elsewhere, t.Preferences)
	t.Preferences = all[:min(len(all), offer.MaxPreferences)]
}
