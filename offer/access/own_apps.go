package access

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/offer"
)

// OwnApps, among the frameworks of a rule for ExecTask, stands for the tasks of the Marathon apps and
// pods that the caller may write.
const OwnApps = "name:" + ownAppsName

const ownAppsName = frameworknames.Marathon + "/own"

// ExecsOwnApp reports whether a rule with OwnApps lets the caller into a task, whose user o must name.
// An operator may have deployed the app as a user that the caller may not be, or with secrets, a
// principal or privileges that the caller could not give it. Why is set in the second case.
func ExecsOwnApp(ctx context.Context, o Object, task *offer.Task) (allowed bool, why string) {
	t, err := TermsOf(ctx)
	write, app := definitionOf(&o)
	hasRule := err == nil && t.enforced() && t.Allows(ExecTask, Object{FrameworkName: ownAppsName})
	if !hasRule || write != WriteApp || !t.Allows(WriteApp, Object{Name: app}) || !t.Allows(RunAs, Object{User: o.User}) {
		return false, ""
	}

	why = cmp.Or(t.refusesCredentials(task), t.refusesInlineSecrets(task), t.refusesPrivileges(task))
	return why == "", why
}

// refusesCredentials names a stored secret or a principal of a task that the caller may not use.
func (t Terms) refusesCredentials(task *offer.Task) string {
	for _, secret := range task.Secrets {
		if !t.Allows(UseSecret, Object{Name: secret.Name}) {
			return fmt.Sprintf("the task has the secret %q, which needs %s", secret.Name, UseSecret)
		}
	}
	if name := task.Principal.Name; name != "" && !t.Allows(UsePrincipal, Object{Name: name}) {
		return fmt.Sprintf("the task has the principal %q, which needs %s", name, UsePrincipal)
	}
	return ""
}

// refusesInlineSecrets names a secret from Marathon's own source that Marathon would refuse the caller.
func (t Terms) refusesInlineSecrets(task *offer.Task) string {
	if !task.HasInlineSecrets() {
		return ""
	}
	var sources []string
	if task.Command != nil {
		for _, v := range task.Command.Environment {
			if v.Name == frameworknames.SecretSourcesVariable {
				sources = append(sources, strings.Split(v.Value, "\n")...)
			}
		}
	}
	if len(sources) == 0 {
		return "the task has secrets whose sources its Marathon did not record; restart the app under an upgraded Marathon"
	}

	for _, source := range sources {
		if !t.Allows(ViewApp, Object{Name: frameworknames.AppOfSecret(source)}) {
			return fmt.Sprintf("the task has the secret %q, which needs %s for that name", source, ViewApp)
		}
	}
	return ""
}

// refusesPrivileges applies the admission rules that confine a process: those for host paths, networks
// and runners. The others, such as limits, protect nothing from a command in a task that already runs.
func (t Terms) refusesPrivileges(task *offer.Task) string {
	var confining Admission
	if n, ok := t.table.terms.admission.find(&t.principal); ok {
		entry := &t.table.policy.Admission[n]
		confining = Admission{HostPaths: entry.HostPaths, Networks: entry.Networks}
	}
	return cmp.Or(confining.refusesContainer(task, true), t.refusesRunner(task.Runner))
}
