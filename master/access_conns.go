package master

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"iter"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/internal/api/review"
	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/internal/core/taskdefaults"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

// taskLabel marks a framework that runs as a task on plain loopback; its value is the task's user.
// Nothing authenticates principals there, so this is what keeps a task from taking over other
// frameworks.
const taskLabel = "meros.task-user"

// A peer is the identity at the other end of a node connection, with what it was admitted as. The
// core binds a connection to one slave or framework, so only messages that ask for something new
// are checked. The rest can concern only the connection's own objects.
type peer struct {
	principal access.Principal
	from      string
	metered   bool // false for the scheduler API, whose requests have been counted
	builtIn   bool // the master's own launcher

	id           atomic.Pointer[offer.FrameworkID] // set by the loop, before the framework hears of it
	storeLimit   int64                             // its store's cap as of storeChecked; reader goroutine only
	storeChecked time.Time
	framework    *offer.Framework // as in the registry; reader goroutine only

	mu       sync.Mutex // for the fields below
	slave    bool
	roles    []string
	withheld []string // optional roles that it was denied
}

// peerOn authenticates a connection to the master's own port.
func (m *Master) peerOn(ctx context.Context, nc net.Conn) (*peer, error) {
	r := (&http.Request{Method: http.MethodConnect, URL: &url.URL{}, Header: http.Header{}, RemoteAddr: nc.RemoteAddr().String()}).WithContext(ctx)
	if secure, ok := nc.(*tls.Conn); ok {
		r.TLS = new(secure.ConnectionState())
	}
	p := &peer{from: r.RemoteAddr, metered: true}
	var err error
	if m.verifiesClients() {
		if p.principal, err = m.credentials.CertificatePrincipal(r); err != nil {
			return p, err
		}
	}
	if m.cfg.Authenticator != nil {
		if own, err := m.cfg.Authenticator.Authenticate(r); err != nil || !own.Anonymous() {
			p.principal = own
			return p, err
		}
	}
	if !m.verifiesClients() {
		p.principal = review.Local(m.access.callers.OfConn(nc))
	}
	return p, nil
}

// withoutTasks keeps tasks on plain loopback from speaking to the elector as if they were masters.
func (m *Master) withoutTasks(ln net.Listener) net.Listener {
	if m.verifiesClients() || m.cfg.Insecure {
		return ln
	}
	// Identifying a caller may read /proc, which is slowest for a caller that has given up. Callers
	// are checked concurrently, or a backlog of such callers would make every later one give up
	// too.
	return transport.Filter(ln, func(nc net.Conn) bool {
		caller := m.access.callers.OfConn(nc)
		if caller.Task {
			m.log.Debug("refused an elector's connection", "caller", caller.String())
		}
		return !caller.Task
	})
}

// accessContext returns the context in which a message of p is checked.
func (m *Master) accessContext(ctx context.Context, p *peer, request string) context.Context {
	return m.access.checker.Context(ctx, p.principal, p.from, request)
}

// errRetry ends a connection whose message could not be checked, so that its peer tries again.
var errRetry = errors.New("access could not be checked")

// permit checks a message. It returns the message that the core is to see, which may be a changed
// copy, or nil if the message has been refused.
func (m *Master) permit(ctx context.Context, c *conn, msg message.Message) (message.Message, error) {
	p := c.peer
	var err error
	var refusal func(why string) message.Message
	switch asked := msg.(type) {
	case *message.SlaveRegister, *message.SlaveReregister:
		err = p.register(m.accessContext(ctx, p, "register"), msg)
		refusal = func(why string) message.Message {
			return &message.SlaveRefused{Reason: offer.ReasonForbidden, Message: why}
		}
	case *message.Subscribe:
		msg, err = m.permitSubscribe(m.accessContext(ctx, p, "subscribe"), p, asked)
		refusal = func(why string) message.Message {
			return &message.Error{Reason: offer.ReasonForbidden, Message: why, Final: true}
		}
	case *message.UpdateFramework:
		msg, err = p.update(m.accessContext(ctx, p, "update framework"), asked)
		refusal = func(why string) message.Message { return &message.Error{Reason: offer.ReasonForbidden, Message: why} }
	case *message.Accept:
		return m.permitAccept(m.accessContext(ctx, p, "accept"), c, asked)
	case *message.ListSlaves:
		err = access.Check(m.accessContext(ctx, p, "list slaves"), access.ViewCluster, access.Object{})
		refusal = func(why string) message.Message { return &message.SlaveList{From: asked.From, Refused: why} }
	case *message.ListVolumes:
		return withPermittedRoles(m.accessContext(ctx, p, "list volumes"), *asked), nil
	case *message.CommitStore:
		return m.capStore(ctx, p, asked)
	case *message.KillTask:
		m.logOwn(ctx, p, "kill", access.KillTask, asked.Task)
	case *message.ShutdownExecutor:
		m.logOwn(ctx, p, "shut down executor", access.KillTask, "")
	case *message.Teardown:
		m.logOwn(ctx, p, "teardown", access.Teardown, "")
	}
	switch {
	case err == nil:
		return msg, nil
	case errors.Is(err, access.ErrUnavailable):
		return nil, errRetry
	}
	c.sendNow(c.epoch.envelope(refusal(err.Error())))
	return nil, nil
}

// logOwn audits what a framework does to itself.
func (m *Master) logOwn(ctx context.Context, p *peer, request string, action access.Action, task offer.TaskID) {
	if id := p.id.Load(); id != nil && m.cfg.Auditor != nil {
		access.Log(m.accessContext(ctx, p, request), action, access.Object{Framework: *id, Task: task}, access.Allowed)
	}
}

func (p *peer) register(ctx context.Context, msg message.Message) error {
	var o access.Object
	switch msg := msg.(type) {
	case *message.SlaveRegister:
		o.Name = msg.Slave.Hostname
	case *message.SlaveReregister:
		o.Name, o.Slave = msg.Slave.Hostname, msg.Slave.ID
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.slave { // a large re-registration comes in parts
		return nil
	}
	err := access.Check(ctx, access.RegisterSlave, o)
	p.slave = err == nil
	return err
}

// enterRoles checks the roles that a framework asks for, and remembers them for stillAdmitted.
func (p *peer) enterRoles(ctx context.Context, roles []string) error {
	if bad := offercheck.ValidateRoles(roles); bad != nil && !access.Can(ctx, access.Subscribe, access.Object{}) {
		return bad // before a long list is checked and logged
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	err := checkRoles(ctx, access.Subscribe, roles, "")
	if err == nil {
		p.roles = slices.Clone(roles)
	}
	return err
}

func (m *Master) permitSubscribe(ctx context.Context, p *peer, asked *message.Subscribe) (message.Message, error) {
	f := &asked.Framework
	if p.principal.In(access.GroupTask) {
		if err := m.checkTaskResumes(ctx, p, f); err != nil {
			return nil, err
		}
		marked := *asked
		marked.Framework = p.marked(*f)
		asked = &marked
	}
	admitted, err := p.admitFramework(ctx, asked.Framework)
	if err == nil {
		err = m.checkFrameworkCap(ctx, p, f)
	}
	switch {
	case err != nil:
		return nil, err
	case len(f.Roles) == 0:
		return asked, p.enterRoles(ctx, []string{resource.AnyRole})
	case len(admitted.Roles) < len(f.Roles):
		asked = new(*asked)
		asked.Framework = admitted
	}
	return asked, p.enterRoles(ctx, admitted.Roles)
}

// checkTaskResumes lets a task resume only a framework that a task of the same user has started.
func (m *Master) checkTaskResumes(ctx context.Context, p *peer, f *offer.Framework) error {
	var old offer.Framework
	if r, ok := m.fsm.view().Framework(f.ID); ok {
		old = r.Framework
	} else if f.ID == "" && f.Capabilities.Has(offer.StandBy) {
		old, _ = m.standByNamed(f.Name)
	}
	if p.principal.User != "" && (old.ID == "" || slices.Contains(old.Labels, resource.Label{Key: taskLabel, Value: p.principal.User})) {
		return nil
	}
	o := access.Object{Framework: old.ID}
	access.Log(ctx, access.Subscribe, o, access.Denied)
	return &access.Denial{Principal: p.principal, Action: access.Subscribe, Object: o, Why: "a task may only resume a framework that a task of its user started"}
}

// marked returns the description of a framework that runs as a task. Its default user is the task's
// own.
func (p *peer) marked(f offer.Framework) offer.Framework {
	f.User = cmp.Or(f.User, p.principal.User)
	f.Labels = slices.DeleteFunc(slices.Clone(f.Labels), func(l resource.Label) bool { return l.Key == taskLabel })
	f.Labels = append(f.Labels, resource.Label{Key: taskLabel, Value: p.principal.User})
	return f
}

func (p *peer) update(ctx context.Context, asked *message.UpdateFramework) (message.Message, error) {
	if p.principal.In(access.GroupTask) {
		asked = &message.UpdateFramework{Framework: p.marked(asked.Framework), Suppressed: asked.Suppressed}
	}
	admitted, err := p.admitFramework(ctx, asked.Framework)
	switch {
	case err != nil || len(admitted.Roles) == 0: // without roles, it keeps those that it has
		return asked, err
	case len(admitted.Roles) < len(asked.Framework.Roles):
		asked = &message.UpdateFramework{Framework: admitted, Suppressed: asked.Suppressed}
	}
	return asked, p.enterRoles(ctx, admitted.Roles)
}

// frameworkOf returns a connection's framework as it is on record. A framework's user is fixed when
// it first subscribes, whatever it claims later.
func (m *Master) frameworkOf(p *peer) *offer.Framework {
	if id := p.id.Load(); p.framework == nil && id != nil {
		if r, ok := m.fsm.view().Framework(*id); ok {
			p.framework = &r.Framework
		}
	}
	if p.framework == nil {
		return &offer.Framework{User: "(not subscribed)"} // only a rule for all users matches it
	}
	return p.framework
}

// permitAccept removes the launches and reservations that the framework may not make, and answers
// them.
func (m *Master) permitAccept(ctx context.Context, c *conn, asked *message.Accept) (message.Message, error) {
	f := m.frameworkOf(c.peer)
	terms, err := access.TermsOf(ctx)
	if err != nil {
		return nil, errRetry
	}
	defaults := taskdefaults.Of(terms)
	// A controller that cannot read the policy, such as a tenant's, has applied nobody's default.
	if frameworknames.SharesTasks(f.Name) || f.ServesKind() && terms.Allows(access.Review, access.Object{}) {
		defaults.Access = offer.AccessDefault // its clients have their own
	}
	hostRoots := terms.HostRoots()
	const whole = -1
	refused := map[[2]int]error{} // by operation, and by task or whole
	byUser := map[string][]offer.TaskID{}
	for i := range asked.Operations {
		op := &asked.Operations[i]
		if err := m.checkReservation(ctx, terms, f, op); err != nil {
			refused[[2]int{i, whole}] = err
			continue
		}
		logConversion(ctx, f, op)
		taskdefaults.SetExecutorHostRoots(&op.Executor, hostRoots)
		for j := range op.Tasks {
			t := &op.Tasks[j]
			o := access.Object{User: f.User, Framework: f.ID, Task: t.ID}
			if t.Command != nil {
				o.User = cmp.Or(t.Command.User, f.User)
			}
			defaults.Apply(t, nil)
			taskdefaults.SetHostRoots(t, hostRoots)
			err := terms.Admit(ctx, o, t, op.Executor)
			if err == nil {
				err = c.epoch.checkServiceName(ctx, terms, c.peer.principal.Name, o, t)
			}
			if errors.Is(err, access.ErrUnavailable) {
				return nil, errRetry
			} else if err != nil {
				refused[[2]int{i, j}] = err
				continue
			}
			for user := range usersOf(f, op, t) {
				byUser[user] = append(byUser[user], t.ID)
			}
		}
	}
	denied := map[string]error{}
	for user, tasks := range byUser {
		err := access.CheckTasks(ctx, access.RunAs, access.Object{User: user, Framework: f.ID}, slices.Compact(tasks))
		if errors.Is(err, access.ErrUnavailable) {
			return nil, errRetry
		}
		if err != nil {
			denied[user] = err
		}
	}
	if len(denied)+len(refused) == 0 {
		return asked, nil
	}
	rest := *asked
	rest.Operations = nil
	for i, op := range asked.Operations {
		if err := refused[[2]int{i, whole}]; err != nil {
			c.refuseOperation(f, &op, err)
			continue
		}
		denials := make([]error, len(op.Tasks))
		for j := range op.Tasks {
			denials[j] = refused[[2]int{i, j}]
			for user := range usersOf(f, &op, &op.Tasks[j]) {
				denials[j] = cmp.Or(denials[j], denied[user])
			}
		}
		if cmp.Or(denials...) != nil {
			op.Tasks = c.refuseTasks(&op, denials)
			if len(op.Tasks) == 0 {
				continue
			}
		}
		rest.Operations = append(rest.Operations, op)
	}
	return &rest, nil
}

// logConversion audits a reservation or a volume. The core keeps it within the role of the offer.
func logConversion(ctx context.Context, f *offer.Framework, op *offer.Operation) {
	if len(op.Resources) > 0 {
		access.Log(ctx, access.Reserve, access.Object{Framework: f.ID, Role: op.Resources[0].Role(), Name: op.Kind.String()}, access.Allowed)
	}
}

// usersOf yields every user that a task or its executor may run as, perhaps more than once.
func usersOf(f *offer.Framework, op *offer.Operation, t *offer.Task) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, e := range [...]*offer.Executor{op.Executor, t.Executor} {
			if e != nil && e.Command != nil && !yield(cmp.Or(e.Command.User, f.User)) {
				return
			}
			if e != nil && (e.Function != "" || e.Command == nil && !e.Default) && !yield(f.User) {
				return
			}
		}
		executor := t.Executor
		if op.Kind == offer.OperationLaunchGroup {
			executor = op.Executor
		}
		custom := executor != nil && executor.Command != nil && !executor.Default
		switch {
		case t.Command != nil:
			yield(cmp.Or(t.Command.User, f.User))
		case !custom || t.Function != "":
			yield(f.User)
		}
	}
}

// refuseTasks answers the tasks that were denied, and returns the others. A group starts whole or
// not at all.
func (c *conn) refuseTasks(op *offer.Operation, denials []error) (rest []offer.Task) {
	first := cmp.Or(denials...)
	for i, t := range op.Tasks {
		if denials[i] == nil && op.Kind != offer.OperationLaunchGroup {
			rest = append(rest, t)
			continue
		}
		why := cmp.Or(denials[i], first)
		status := &offer.Status{TaskID: t.ID, SlaveID: t.SlaveID, State: offer.Error, Source: offer.SourceMaster,
			Reason: offer.ReasonForbidden, Message: why.Error(), Time: time.Now()}
		if refusal, ok := why.(*offer.Refusal); ok {
			status.Reason, status.Message = refusal.Reason, refusal.Message
		}
		update := &message.Update{Status: status}
		c.epoch.m.problems.launches.observe(c.peer.id.Load(), update)
		c.sendNow(c.epoch.envelope(update))
	}
	return rest
}

// runAccess applies each new policy to the connections that are already open.
func (m *Master) runAccess(ctx context.Context) {
	var applied *access.Table
	for {
		_, changed := m.items.Watch()
		if table := m.storedPolicy().table; table != applied {
			applied = table
			m.mu.Lock()
			conns := slices.Collect(maps.Keys(m.conns))
			m.mu.Unlock()
			for _, c := range conns {
				if !m.stillAdmitted(ctx, c.peer) {
					c.close() // the peer gets the reason when it reconnects
				}
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

func (m *Master) stillAdmitted(ctx context.Context, p *peer) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	ctx = m.access.checker.Context(ctx, p.principal, p.from, "new policy")
	recheck := func(action access.Action, o access.Object) bool {
		// Check is called only to log, which in audit mode shows what enforcing would disconnect.
		return authorizer{m}.Authorize(ctx, p.principal, action, o) == nil || access.Check(ctx, action, o) == nil
	}
	if p.slave && !recheck(access.RegisterSlave, access.Object{}) {
		return false
	}
	roles := p.roles
	if id := p.id.Load(); id != nil { // the core may have refused the roles that it last asked for
		if r, ok := m.fsm.view().Framework(*id); ok {
			roles = r.Framework.Roles
			if terms, err := access.TermsOf(ctx); err == nil && terms.CheckFramework(ctx, &r.Framework) != nil {
				return false
			}
		}
	}
	if slices.ContainsFunc(p.withheld, func(role string) bool { return access.Can(ctx, access.Subscribe, access.Object{Role: role}) }) {
		return false // it gets the role when it subscribes again
	}
	return !slices.ContainsFunc(roles, func(role string) bool { return !recheck(access.Subscribe, access.Object{Role: role}) })
}
