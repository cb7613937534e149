package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/proto/wire"
	"github.com/meros-project/meros/offer"
)

// A User is a program from outside the world, such as the session of somebody's scheduler. Its methods are called on the goroutine
// that drives the world, and may call what Bind gave it.
type User interface {
	// Describe is what the program says about itself.
	Describe() offer.Framework
	// FirstOffers returns Suppressed and AwaitTasks for the configuration of each session.
	FirstOffers() (suppressed []string, awaitTasks bool)
	// Bind hands over the way to call the session.
	Bind(call func(message.Message))
	// Handle takes what the session delivers. Ok acknowledges a status, held says that it will be by a call; an error ends the session.
	Handle(m message.Message) (ok, held bool, err error)
}

// New makes a world that stands still: masters, slaves and Config.Frameworks modelled programs (a negative number for none). Use either New
// and the methods in this file, or Run.
func New(cfg Config) *World {
	cfg = cfg.withDefaults()
	w := &World{cfg: cfg, writer: wire.NewWriter(), random: rand.New(rand.NewPCG(cfg.Seed, 0x6d65726f73)), now: epoch}
	w.trace.keep = cfg.Keep
	w.log = &replicated{w: w, state: registry.New()}
	w.history = newHistory(w)
	w.operator = operator{w: w, calls: map[uint64]call{}, limits: map[string]bool{}, weights: map[string]bool{}}
	for i := range cfg.Masters {
		m := &master{node: node{w: w, id: fmt.Sprintf("m%d", i+1), alive: true}, number: i}
		m.state = m.newState()
		w.masters = append(w.masters, m)
		w.log.follow(m)
	}
	for range cfg.Slaves {
		w.addSlave()
	}
	for i := range max(cfg.Frameworks, 0) {
		f := &framework{node: node{w: w, id: fmt.Sprintf("f%d", i+1)}, user: newProgram(w, i+1)}
		w.frameworks = append(w.frameworks, f)
		w.after(w.between(0, 5*time.Second), f.restart)
	}
	for i := range cfg.Demanders {
		n := len(w.frameworks) + 1
		f := &framework{node: node{w: w, id: fmt.Sprintf("f%d", n)}, user: newDemander(n, i)}
		w.frameworks = append(w.frameworks, f)
		w.after(w.between(0, 5*time.Second), f.restart)
	}
	w.log.elect()
	return w
}

func (w *World) addSlave() {
	i := len(w.slaves)
	s := &slave{node: node{w: w, id: fmt.Sprintf("s%d", i+1)}, number: i, runtime: newRuntime(), resources: w.cfg.machine(i).Resources}
	s.address = s.id + ":5051"
	w.slaves = append(w.slaves, s)
	w.after(w.between(0, 5*time.Second), s.restart)
}

// AddSlave adds a machine, whose slave starts within five seconds.
func (w *World) AddSlave(m Machine) {
	machines := make([]Machine, len(w.slaves), len(w.slaves)+1)
	copy(machines, w.cfg.Machines)
	w.cfg.Machines = append(machines, m)
	w.addSlave()
}

// PowerOff ends the i-th slave and its tasks. The machine boots after d, and no earlier even if
// the world is healed.
func (w *World) PowerOff(i int, d time.Duration) {
	s := w.slaves[i]
	s.offUntil = max(s.offUntil, w.ns+int64(d))
	s.reboot()
	w.after(d, s.restart)
}

// After calls do between two events, when d has passed.
func (w *World) After(d time.Duration, do func()) { w.after(d, do) }

// A Guest is a framework whose program is from outside.
type Guest struct{ f *framework }

// guest makes a User a user.
type guest struct{ u User }

func (g guest) describe() offer.Framework { return g.u.Describe() }
func (guest) died()                       {}
func (guest) unfinished(*World) string    { return "" }
func (g guest) handle(f *framework, m message.Message) (ok, held bool) {
	ok, held, err := g.u.Handle(m)
	if err != nil {
		f.ended, f.why = true, err
		f.leave()
	}
	return ok, held
}

// Attach starts a framework.
func (w *World) Attach(u User) *Guest {
	f := &framework{node: node{w: w, id: fmt.Sprintf("f%d", len(w.frameworks)+1)}}
	w.frameworks = append(w.frameworks, f)
	g := &Guest{f}
	g.begin(u)
	return g
}

func (g *Guest) begin(u User) {
	g.f.user = guest{u}
	u.Bind(func(m message.Message) {
		if _, is := m.(*message.Teardown); is {
			g.f.w.history.torn[g.f.fid] = true
		}
		g.f.call(m)
	})
	g.f.fid = max(g.f.fid, u.Describe().ID)
	g.f.begin()
}

// Replace ends the program's process without a word and starts another under the same id, with nothing but what it brings along.
func (g *Guest) Replace(u User) {
	g.f.crash()
	g.f.killed, g.f.ended, g.f.why = false, false, nil
	g.begin(u)
}

// Kill ends the program's process without a word. Nothing starts it again but Replace.
func (g *Guest) Kill() {
	g.f.killed = true
	g.f.crash()
}

// Pause lets the program's process stand still for a while.
func (g *Guest) Pause(d time.Duration) { g.f.pause(d) }

// Name is the node's.
func (g *Guest) Name() string { return g.f.id }

// Ended reports whether the session is over for good, and why; nil after a teardown.
func (g *Guest) Ended() (why error, ended bool) { return g.f.why, g.f.ended }

// Now is the virtual time.
func (w *World) Now() time.Time { return w.now }

// Advance lets d pass. It returns early at the first violation of an invariant; see Failed.
func (w *World) Advance(d time.Duration) { w.until(w.now.Add(d)) }

// Failed returns the first violation.
func (w *World) Failed() *Violation { return w.failed }

// Hash is that of the trace so far, and Trace the last Config.Keep lines.
func (w *World) Hash() uint64 { return w.trace.sum }

// Trace returns the last lines of the trace.
func (w *World) Trace() []string { return w.trace.tail() }

// Trouble begins a round of random faults; Heal ends them and brings everybody back.
func (w *World) Trouble() {
	w.calm = false
	w.round++
	w.back()
	w.drawSwarm()
	w.faults()
	w.operator.entitle()
	for _, f := range w.frameworks {
		if p, is := f.user.(*program); is {
			p.goal++
			p.arrive(f, w.now.Add(w.cfg.Trouble))
		}
	}
}

// Calm keeps the world free of random delays and failures from now on.
func (w *World) Calm() { w.calm = true }

// Heal ends all troubles. An operator vouches for slaves that no machine is any more, as long as it is calm.
func (w *World) Heal() {
	w.heal(false)
	round := w.round
	var vouch func()
	vouch = func() {
		if w.calm && w.round == round {
			w.operator.vouch()
			w.after(10*time.Second, vouch)
		}
	}
	w.after(10*time.Second, vouch)
}

// KillLeader kills the leading master, if there is one, and starts it again after a while.
func (w *World) KillLeader(after time.Duration) bool {
	if w.log.leader == nil {
		return false
	}
	w.KillMaster(w.log.leader.m.number, after)
	return true
}

// Leader returns the name of the leading master, or "" if there is none.
func (w *World) Leader() string {
	if w.log.leader == nil {
		return ""
	}
	return w.log.leader.m.id
}

// KillMaster kills the i-th master, which starts again after a while.
func (w *World) KillMaster(i int, after time.Duration) {
	m := w.masters[i]
	m.kill()
	w.after(after, m.restart)
}

// CrashSlave kills the process of the i-th slave; its tasks go on, and it starts again after a while.
func (w *World) CrashSlave(i int, after time.Duration) {
	s := w.slaves[i]
	s.crash()
	w.after(after, s.restart)
}

// DrainSlave has an operator drain the i-th slave, and let it take part again after a while.
func (w *World) DrainSlave(i int, after time.Duration) {
	w.operator.ask(message.Operate{Verb: message.VerbDrain, Slave: w.slaves[i].sid, Drain: offer.Drain{MaxGrace: -1}})
	var back func()
	back = func() { // until a leader has done so
		if !w.operator.takesPart(w.slaves[i].sid) {
			w.operator.ask(message.Operate{Verb: message.VerbReactivate, Slave: w.slaves[i].sid})
			w.after(time.Second, back)
		}
	}
	w.after(after, back)
}

// CutSlave cuts the i-th slave off for a while.
func (w *World) CutSlave(i int, d time.Duration) {
	w.forAWhile(w.isolate(&w.slaves[i].node, true, true), d)
	w.severAll(40*time.Second, func(l *link) bool { return l.client == client(w.slaves[i]) })
}

// Part keeps the nodes of these names and all others from hearing each other for a while. It names the first that does not exist.
func (w *World) Part(names []string, d time.Duration) (unknown string) {
	nodes := w.nodes()
	for _, name := range names {
		if !slices.ContainsFunc(nodes, func(n *node) bool { return n.id == name }) {
			return name
		}
	}
	p := &partition{name: strings.Join(names, " ") + " from the others"}
	var one uint32
	for i, n := range nodes[:len(w.masters)] {
		if slices.Contains(names, n.id) {
			one |= 1 << i
		}
	}
	for _, n := range nodes {
		far := one
		if slices.Contains(names, n.id) {
			far = ^one
		}
		p.cuts = append(p.cuts, cut{n, far, far})
	}
	w.forAWhile(p, d)
	return ""
}

// Pause stops the process of the named node for a while, and reports whether there is such a node.
func (w *World) Pause(name string, d time.Duration) bool {
	for _, n := range w.nodes() {
		if n.id == name {
			n.pause(d)
			return true
		}
	}
	return false
}

// Masters returns how many masters there are.
func (w *World) Masters() int { return len(w.masters) }

// Slaves returns how many slaves there are.
func (w *World) Slaves() int { return len(w.slaves) }

// Leading returns the leader's view; nil while nobody leads.
func (w *World) Leading() *mastercore.View {
	if w.log.leader == nil {
		return nil
	}
	return w.log.leader.core.View()
}

// Running is how many processes of tasks run.
func (w *World) Running() (n int) {
	for _, s := range w.slaves {
		n += len(s.runtime.running)
	}
	return n
}
