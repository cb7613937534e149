package access

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/offer"
)

// admitService checks the name and the service ports under which a task is published. The name
// db.shop belongs to those who may write the app /shop/db, or run in the role shop/db. Marathon and
// Chronos publish for others, whose definitions they have checked.
func (t Terms) admitService(ctx context.Context, o Object, task *offer.Task) error {
	name, ports := task.Service()
	if name == "" || t.publishesForOthers() {
		return nil
	}
	labels := strings.Split(name, ".")
	slices.Reverse(labels)
	path := strings.Join(labels, "/")
	isApp := strings.HasPrefix(o.Name, "/")
	isObject := o.FrameworkName != "" && strings.HasPrefix(o.Name, o.FrameworkName+"/")
	switch {
	case t.Allows(WriteApp, Object{Name: "/" + path}), t.Allows(Subscribe, Object{Role: path}):
	case isApp && t.listsGroupOf(o.Name):
	case isApp || isObject || t.table.assigns(path): // Marathon and controllers see only the caller's rules
		return t.Deny(ctx, RunAs, o, fmt.Sprintf("the service name %q belongs to those who may write the app /%[2]s or use the role %[2]s", name, path))
	}
	if _, joint := t.JointServiceNames(); joint > 0 && o.Name != "" && !isApp && !isObject { // nothing counts the names of jobs
		return t.Deny(ctx, RunAs, o, fmt.Sprintf("a job may not have the service name %q (allowed: apps, or with service_names in the policy's caps)", name))
	}
	allowed := t.servicePorts()
	if allowed == nil && isApp { // Marathon gives a port to one app only
		return nil
	}
	for _, p := range ports {
		if p.ServicePort != 0 && !slices.ContainsFunc(allowed, func(text string) bool {
			first, last, _ := parsePortRange(text)
			return first <= p.ServicePort && p.ServicePort <= last
		}) {
			return t.Deny(ctx, RunAs, o, fmt.Sprintf("the admission rules refuse the service port %d (allowed: service_ports %.200q)", p.ServicePort, allowed))
		}
	}
	return nil
}

// defaultServiceNames is about a quarter of the virtual IPs that a slave has by default.
const defaultServiceNames = 1000

// ServiceNames returns how many service names the caller may have at once, or zero for any number.
// Each takes a virtual IP on every slave.
func (t Terms) ServiceNames() int {
	if n := t.Cap().ServiceNames; n > 0 || !t.Capped() {
		return n
	}
	return defaultServiceNames
}

// JointServiceNames returns at how many service names of Marathon's apps together, and of all other
// frameworks' tasks together, the caller is refused a new one. That keeps about an eighth of a slave's
// virtual IPs for operators. Both are zero, for any number, if the caller's Cap sets ServiceNames.
func (t Terms) JointServiceNames() (apps, tasks int) {
	if !t.Capped() || t.Cap().ServiceNames > 0 {
		return 0, 0
	}
	return 2000, 1500
}

// LowestServicePort returns the lowest service port that the caller's apps may take. Unless its
// admission rules list ports, a tenant gets none that only root could listen on.
func (t Terms) LowestServicePort() int {
	if !t.Capped() || t.servicePorts() != nil {
		return 0
	}
	return 1024
}

// ServiceAccess returns the caller's Admission.ServiceAccess while the policy is enforced.
func (t Terms) ServiceAccess() offer.ServiceAccess {
	if t.enforced() {
		if n, ok := t.table.terms.admission.find(&t.principal); ok {
			return t.table.policy.Admission[n].ServiceAccess
		}
	}
	return offer.AccessDefault
}

func (t Terms) servicePorts() []string {
	if n, ok := t.table.terms.admission.find(&t.principal); ok {
		return t.table.policy.Admission[n].ServicePorts
	}
	return nil
}

// OwnServiceNames is ServiceNames for the tasks of the caller's own frameworks. It is zero for a
// Marathon, which applies the caps of its clients.
func (t Terms) OwnServiceNames() int {
	if t.table == nil || t.publishesForOthers() {
		return 0
	}
	return t.ServiceNames()
}

// publishesForOthers reports whether the caller can be a Marathon. Review alone does not show that: a
// policy may allow it to a whole group that has tenants.
func (t Terms) publishesForOthers() bool {
	if !t.Allows(Review, Object{}) {
		return false
	}
	named, _ := t.table.MayName(t.principal, frameworknames.Marathon)
	return named || t.IsService()
}

// listsGroupOf reports whether a rule gives the caller an app, or its top-level group, by its full
// name and not by a prefix. The operator has then chosen a name with dots, such as /www.example.com.
func (t Terms) listsGroupOf(app string) bool {
	top, _, _ := strings.Cut(app[1:], "/")
	return t.Allows(WriteApp, Object{Name: app}) && !t.Allows(WriteApp, Object{Name: "/" + top + "-"}) && strings.Contains(top, ".")
}

// assigns reports whether a rule lists apps or roles that cover a path. Names that no rule covers
// are free, so frameworks keep the discovery info that they had.
func (t *Table) assigns(path string) bool {
	path += "/"
	for end := range len(path) {
		if t.assigned[path[:end+1]] {
			return true
		}
	}
	return false
}

// assign notes the prefix of the paths that a rule's app or role covers.
func (t *Table) assign(text string) {
	prefix, star := strings.CutSuffix(strings.ToLower(strings.TrimPrefix(text, "/")), "*")
	if prefix == "" || prefix == "*" {
		return // everything, or the default role
	}
	if !star { // only a star matches within a label
		prefix = strings.TrimSuffix(prefix, "/") + "/"
	}
	t.assigned[prefix] = true
}

func parsePortRange(text string) (first, last uint16, ok bool) {
	from, to, isRange := strings.Cut(text, "-")
	if !isRange {
		to = from
	}
	a, errFirst := strconv.ParseUint(from, 10, 16)
	b, errLast := strconv.ParseUint(to, 10, 16)
	return uint16(a), uint16(b), errFirst == nil && errLast == nil && a > 0 && a <= b
}
