package marathoncore

import (
	"fmt"
	"slices"
	"strings"
)

var modes = [...]string{steady: "steady", scaling: "scaling", restarting: "restarting"}

// Describe prints the state, for scenarios and for operators.
func (c *Core) Describe() string {
	var b strings.Builder
	c.apps.Scan(func(id string, a *app) bool {
		if a.latest().def == nil && a.instances.Len() == 0 && a.deployment == nil { // only its history is kept
			return true
		}
		fmt.Fprintf(&b, "%s %s: wants %d", id, modes[a.mode], a.target())
		for _, k := range []struct {
			name     string
			has, not class
		}{{"new", 0, stale | terminating | inactive}, {"old", stale, terminating | inactive}, {"good", available, 0}, {"ending", terminating, 0}, {"away", inactive, 0},
			{"draining", evacuating, terminating}} {
			if n := a.count(k.has, k.not); n > 0 {
				fmt.Fprintf(&b, ", %d %s", n, k.name)
			}
		}
		if a.backoffUntil.After(c.now) {
			fmt.Fprintf(&b, ", rests for %v", a.backoffUntil.Sub(c.now))
		}
		b.WriteString("\n")
		return true
	})
	for _, d := range c.deployments {
		fmt.Fprintf(&b, "deployment of %s, step %d of", strings.Join(d.ids(), " "), d.Step)
		for _, s := range d.Steps {
			for n, k := range s {
				fmt.Fprintf(&b, "%s%s %s", map[bool]string{true: " ", false: ", "}[n == 0], k.Do, k.App)
			}
			b.WriteString(";")
		}
		b.WriteString("\n")
	}
	return b.String()
}

// Check returns the first violated invariant. It is for tests.
func (c *Core) Check() (err error) {
	bad := func(format string, args ...any) {
		if err == nil {
			err = fmt.Errorf(format, args...)
		}
	}
	known, size, deleted := 0, 0, 0
	ports := map[int]int{}
	c.apps.Scan(func(id string, a *app) bool {
		var counts [classes]int
		users, waiting := map[*version]int{}, 0
		a.instances.Scan(func(_ uint64, i *instance) bool {
			known++
			counts[i.class]++
			users[i.version]++
			if i.waits {
				waiting++
			}
			if k := i.classify(); k != i.class {
				bad("instance %s is of class %d, and is counted in %d", i.id, k, i.class)
			}
			if c.instances[i.id] != i {
				bad("instance %s is not found", i.id)
			}
			return true
		})
		if counts != a.counts || waiting != a.waiting {
			bad("app %s counts %v and %d that wait, and has %v and %d", id, a.counts, a.waiting, counts, waiting)
		}
		for n, v := range a.versions {
			if n > 0 && v.at <= a.versions[n-1].at {
				bad("app %s has its versions out of order", id)
			}
			if users[v] != v.users {
				bad("version %s of %s counts %d instances, and has %d", v.at, id, v.users, users[v])
			}
		}
		if def := a.latest().def; def == nil {
			deleted++
		} else {
			size += 1 + def.Instances
			for _, port := range def.ServicePorts() {
				if port > 0 {
					ports[port]++
				}
			}
		}
		if a.deployment != nil && a.deployment.over {
			bad("app %s is locked by a deployment that is over", id)
		}
		return true
	})
	c.groups.Scan(func(id string, all []groupVersion) bool {
		if len(all) == 0 || !slices.IsSortedFunc(all, func(x, y groupVersion) int { return int(x.at - y.at) }) {
			bad("group %s has no versions, or has them out of order", id)
		}
		return true
	})
	if c.loaded && (size != c.Size() || deleted != c.totals.deletedApps.Len()) {
		bad("the totals are %d and %d deleted, and the apps have %d and %d", c.Size(), c.totals.deletedApps.Len(), size, deleted)
	}
	if known != len(c.instances) {
		bad("%d instances are known, and apps have %d", len(c.instances), known)
	}
	for p, n := range ports {
		if c.totals.ports[p] != n {
			bad("port %d is counted %d times, and %d apps have it", p, c.totals.ports[p], n)
		}
	}
	return err
}
