package queue

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/core/taskdefaults"
	"github.com/meros-project/meros/offer"
)

// TenantHeader names the tenant that has submitted a function over HTTP. The queue cannot ask the
// policy about that job's descendants, so it keeps them within what the job itself was allowed.
const TenantHeader = "meros-tenant"

// FunctionsHeader goes with TenantHeader. It lists the functions that the policy allowed the tenant
// then, as names and as prefixes that end in "*". Descendants may call these, and the job's own.
const FunctionsHeader = "meros-functions"

// maxFunctions bounds the bytes of FunctionsHeader, to leave room for other headers.
const maxFunctions = 2 << 10

// JoinFunctions returns the value of FunctionsHeader, with as many patterns as fit.
func JoinFunctions(patterns []string) string {
	var list string
	for _, p := range patterns {
		if len(list)+len(p) <= maxFunctions && !strings.Contains(p, " ") { // no function's name has a space
			list += p + " "
		}
	}
	return strings.TrimSuffix(list, " ")
}

// matchesName reports whether a name is among patterns, in which a final "*" marks a prefix.
func matchesName(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool {
		prefix, open := strings.CutSuffix(p, "*")
		return p == name || open && strings.HasPrefix(name, prefix)
	})
}

// WorkerFor returns the worker of a warm call that came over HTTP. A worker has the secrets of the
// call that started it, so callers do not choose theirs, and share none with others or the program.
func WorkerFor(caller string, t *core.Task) *offer.Executor {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %#v", caller, t.Role, t.Task.Secrets))
	return &offer.Executor{ID: offer.ExecutorID(fmt.Sprintf("worker@http=%x", sum[:12])), Function: warmcall.Worker,
		IdleTimeout: time.Minute, EndWithLateTask: true}
}

// confineChild restricts a child if it descends from a tenant's job. It does not trust the report,
// because a tenant may be able to influence the process that wrote it.
func (q *Queue) confineChild(parent *record, t *core.Task) error {
	top := parent.workflow()
	headers := labelMap(top.opts().headers)
	tenant, confined := headers[TenantHeader]
	if !confined || top.template == nil {
		return nil
	}
	name := NameOf(t)
	alwaysAllowed := name == top.name() || name == envelope.MapGroup // a group's members are checked
	if !alwaysAllowed && !matchesName(strings.Split(headers[FunctionsHeader], " "), name) {
		return fmt.Errorf("it calls %.80q (allowed for tenant %q when it submitted job %q: %.200q); add the function to the jobs of "+
			"the tenant's rule, and submit a new job", name, tenant, top.id, headers[FunctionsHeader])
	}
	s, err := top.template.shared()
	if err != nil {
		return err
	}
	allowed, run := &s.member(0).Task, t.Task
	if excess := excessOver(new(s.largest()), new(Spec{Task: t}.largest())); excess != "" {
		return fmt.Errorf("it needs %s (allowed for a tenant: what the submitted job %q has); submit a job that has it", excess, top.id)
	}
	*t = core.Task{Role: t.Role, Priority: t.Priority, Borrow: t.Borrow, Retry: t.Retry, Constraints: t.Constraints, Preferences: t.Preferences,
		Start: t.Start, Headers: t.Headers, Limit: t.Limit, Heartbeat: t.Heartbeat, Deadline: t.Deadline,
		Task: offer.Task{ID: run.ID, Name: run.Name, Function: run.Function, Data: run.Data, Labels: run.Labels,
			Resources: run.Resources, Limits: run.Limits, MaxCompletion: run.MaxCompletion, Secrets: run.Secrets,
			Kill: offer.KillPolicy{Grace: run.Kill.Grace}, Lease: run.Lease,
			Network: allowed.Network, DiskIO: run.DiskIO}}
	taskdefaults.Inherit(&t.Task, allowed)
	if run.Executor != nil && t.Task.DiskIO == (offer.DiskIO{}) { // a warm worker would escape the limits
		t.Task.Executor = WorkerFor(tenant, t)
	}
	if t.Limit != nil {
		t.Limit.Key = tenant + "/" + t.Limit.Key
	}
	return nil
}

// excessOver describes the first secret or amount that t has beyond those of allowed, or returns "".
func excessOver(allowed, t *offer.Task) string {
	for _, s := range t.Secrets {
		if !slices.ContainsFunc(allowed.Secrets, func(own offer.SecretRef) bool { return own.Name == s.Name }) {
			return fmt.Sprintf("the secret %.80q", s.Name)
		}
	}
	requests := allowed.Resources.Quantities()
	for _, r := range t.Resources.Quantities() {
		if r.Amount > requests.Get(r.Name) {
			return fmt.Sprintf("%v %.40s", r.Amount, r.Name)
		}
	}
	for _, l := range t.Limits {
		covers := func(own offer.Limit) bool {
			return own.Name == l.Name && (own.Amount == offer.NoLimit || l.Amount != offer.NoLimit && l.Amount <= own.Amount)
		}
		if (l.Amount == offer.NoLimit || l.Amount > requests.Get(l.Name)) && !slices.ContainsFunc(allowed.Limits, covers) {
			return fmt.Sprintf("a higher limit of %.40s", l.Name)
		}
	}
	return ""
}

// InRoles reports whether a role is one of roles, or below one. An empty list stands for all.
func InRoles(roles []string, role string) bool {
	return len(roles) == 0 || slices.ContainsFunc(roles, func(r string) bool {
		rest, found := strings.CutPrefix(role, r)
		return found && (rest == "" || rest[0] == '/')
	})
}

// role returns the role that a job names. A stored template is decoded for that once.
func (j *record) role() string {
	t := j.template
	if t == nil {
		return ""
	}
	t.loadSummary()
	return t.role
}
