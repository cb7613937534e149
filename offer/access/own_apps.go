package access

import (
	"context"

	"github.com/meros-project/meros/internal/base/frameworknames"
)

// OwnApps, among the frameworks of a rule for ExecTask, stands for the tasks of the Marathon apps and
// pods that the caller may write.
const OwnApps = "name:" + ownAppsName

const ownAppsName = frameworknames.Marathon + "/own"

// ExecsOwnApp reports whether a rule with OwnApps lets the caller into a task, whose user o must name.
// An operator may have deployed the app as a user that the caller may not be.
func ExecsOwnApp(ctx context.Context, o Object) bool {
	t, err := TermsOf(ctx)
	write, app := definitionOf(&o)
	return err == nil && t.enforced() && write == WriteApp && t.Allows(ExecTask, Object{FrameworkName: ownAppsName}) &&
		t.Allows(WriteApp, Object{Name: app}) && t.Allows(RunAs, Object{User: o.User})
}
