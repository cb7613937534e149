package access

import (
	"context"
	"fmt"
	"strings"

	"github.com/meros-project/meros/offer"
)

// An Action is something that a principal may be allowed to do.
type Action string

// The actions. Each comment ends with the fields of the Object that decide, if any do.
const (
	Public Action = "public" // needs no permission: health checks, static pages, signing in

	ViewCluster   Action = "cluster.view"   // list slaves, roles, quotas and masters
	ViewMetrics   Action = "metrics.view"   // read metrics and usage statistics
	ViewFramework Action = "framework.view" // see a framework, its tasks and demands: Owner, Role, Framework, FrameworkName

	Subscribe Action = "framework.subscribe" // run a framework in a role: Role
	RunAs     Action = "task.run"            // start a task, app or job as an operating system user: User
	Teardown  Action = "framework.teardown"  // remove a framework: Owner, Role, Framework, FrameworkName
	KillTask  Action = "task.kill"           // kill a task from outside its framework: likewise
	ReadTask  Action = "task.read"           // read a task's files, output, environment and secrets: likewise
	ExecTask  Action = "task.exec"           // run a command in a task, or attach to it: likewise

	SetRole Action = "role.set"     // set a weight, quota or preemption mode: Role
	Reserve Action = "role.reserve" // reserve resources, or create and destroy volumes, as an operator: Role

	ViewApp  Action = "app.view"  // see a Marathon app, pod or group, with its environment: Name
	WriteApp Action = "app.write" // create, change, scale or delete one: Name
	ViewJob  Action = "job.view"  // see a Chronos job, with its environment: Name
	WriteJob Action = "job.write" // create, change, run or delete one: Name

	ViewObject  Action = "object.view"  // see an object of a controller's kind: Name, which is KIND/NAME
	WriteObject Action = "object.write" // create, change or delete one: Name

	UseSecret   Action = "secret.use"   // give a stored secret to a task, which can then read it: Name
	WriteSecret Action = "secret.write" // create, replace or delete one: Name

	UsePrincipal Action = "principal.use" // let a task call the masters as a principal: Name

	UseService    Action = "service.use"    // call the API that a framework serves through the masters: Owner, Role, Framework, FrameworkName
	ManageService Action = "service.manage" // change the leader, log level or settings of Marathon or Chronos
	RegisterSlave Action = "slave.register" // join the cluster as a slave
	ManageSlaves  Action = "slave.manage"   // drain, deactivate, mark gone, schedule maintenance
	ManageMasters Action = "master.manage"  // add and remove masters, move the leadership
	SaveSnapshot  Action = "snapshot.save"  // download the registry, with every secret in it

	ViewPolicy   Action = "policy.view"   // read the policy
	SetPolicy    Action = "policy.set"    // replace the policy
	ManageTokens Action = "token.manage"  // create, list and revoke tokens
	ManageCA     Action = "ca.manage"     // issue and revoke certificates, rotate the CA
	Review       Action = "access.review" // ask a master about another caller's certificate
)

// An Object is what an action is performed on. Fields that do not apply are empty. Where a field that
// decides is empty, the object stands for all of its kind, and only a rule for all of them allows it.
type Object struct {
	// Role is a resource role. For a framework or its tasks it lists their roles, separated by spaces,
	// and is "**" if they are not known. They are the Owner's own only if it may subscribe in all of
	// these. If it is empty, the name alone decides that.
	Role string `json:"role,omitempty"`
	// User is an operating system user. For RunAs, empty means the slave's default user.
	User string `json:"user,omitempty"`
	// Framework and FrameworkName identify a framework, and Owner is its principal.
	Framework     offer.FrameworkID `json:"framework,omitempty"`
	FrameworkName string            `json:"framework_name,omitempty"`
	Owner         string            `json:"owner,omitempty"`
	// Name is a Marathon ID such as "/team/web", a Chronos job's name, or the name of anything else.
	Name string `json:"name,omitempty"`
	// Task and Slave appear in messages and in the audit log. The ID of a task of Marathon or Chronos
	// also says which app or job it belongs to.
	Task  offer.TaskID  `json:"task,omitempty"`
	Slave offer.SlaveID `json:"slave,omitempty"`
}

// String describes o for a message.
func (o Object) String() string {
	if o.Framework != "" && (o.Owner != "" || o.FrameworkName != "") {
		o.FrameworkName, o.Owner, o.Role = "", "", "" // a caller who is denied must not learn them
	}
	var parts []string
	for _, f := range [...][2]string{{"role", o.Role}, {"user", o.User}, {"name", o.Name}, {"task", string(o.Task)},
		{"framework", string(o.Framework)}, {"framework name", o.FrameworkName}, {"owner", o.Owner}, {"slave", string(o.Slave)}} {
		if f[1] != "" {
			parts = append(parts, fmt.Sprintf("%s %.255q", f[0], f[1]))
		}
	}
	if len(parts) == 0 {
		return "the cluster"
	}
	return strings.Join(parts, ", ")
}

// An Authorizer decides what principals may do. It must be safe for concurrent use, and quick: it is
// asked for each launch and for each framework, app or job in a list.
type Authorizer interface {
	// Authorize returns nil to allow the action. Any error denies it; a *Denial is the usual one.
	Authorize(ctx context.Context, p Principal, a Action, o Object) error
}

// AuthorizerFunc makes a function an Authorizer.
type AuthorizerFunc func(ctx context.Context, p Principal, a Action, o Object) error

// Authorize calls f.
func (f AuthorizerFunc) Authorize(ctx context.Context, p Principal, a Action, o Object) error {
	return f(ctx, p, a, o)
}

// A Denial is the error for an action that is not allowed.
type Denial struct {
	Principal Principal
	Action    Action
	Object    Object
	// Why is an optional explanation.
	Why string
	// AuditOnly means that the action goes ahead, and the denial is only written to the audit log.
	AuditOnly bool
}

// Error names the principal, the action and the object.
func (d *Denial) Error() string {
	object := d.Object.String()
	if objects := d.Action.Objects(); objects == "users" && d.Object.User == "" {
		object = "the default user"
	} else if objects != "" && d.Object == (Object{}) {
		object = "all " + objects
	}
	text := fmt.Sprintf("%s is not allowed %s on %s", d.Principal, d.Action, object)
	if d.Why != "" {
		text += ": " + d.Why
	}
	return text
}

// changes reports whether an action changes the cluster.
func (a Action) changes() bool {
	switch a {
	case Public, ViewCluster, ViewMetrics, ViewFramework, ViewApp, ViewJob, ViewObject, ViewPolicy, Review, UseService, ReadTask, ExecTask:
		return false
	}
	return true
}

// audited reports whether an action is logged when it is allowed.
func (a Action) audited() bool { return a.changes() || a == ReadTask || a == ExecTask }
