package mastercore

import (
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/core/taskend"
	"github.com/meros-project/meros/offer"
)

// serviceWorld adds the messages of service discovery to a world. Slave s-N is on connection cN,
// and the framework f-1 on c99.
type serviceWorld struct{ *world }

func newServiceWorld(t testing.TB, slaves int) serviceWorld {
	w := serviceWorld{newWorld(t, Config{ReregisterTimeout: time.Minute})}
	for n := 1; n <= slaves; n++ {
		w.step(Received{Conn: ConnID(n), Message: w.message("register", []string{fmt.Sprint("host-", n), "cpus:4;mem:4096;ports:[31000-32000]"})})
	}
	w.step(Received{Conn: frameworkConn, Message: w.message("subscribe", []string{"web", "can=partitions", "timeout=1h"})})
	w.settle()
	return w
}

const frameworkConn = 99_999

// send steps a message and the Ticks that follow, and returns the messages of service discovery.
func (w serviceWorld) send(conn ConnID, m message.Message) (lines []string) {
	w.t.Helper()
	return w.drain(w.core.Step(w.now, Received{Conn: conn, Message: m}, nil))
}

func (w serviceWorld) drain(effects []Effect) (lines []string) {
	portsDue := func() bool { return w.core.services.portsDue() != 0 && w.core.services.portsDue() <= w.core.tick }
	for w.core.services.pending() || portsDue() || w.core.portHoldersDue() {
		effects = w.core.Step(w.now, Tick{}, effects)
	}
	for _, e := range effects {
		switch e := e.(type) {
		case Propose:
			results := w.state.Apply(registry.Entry{Reign: w.core.cfg.Reign, Commands: e.Commands})
			lines = append(lines, w.drain(w.core.Step(w.now, Committed{Token: e.Token, Results: results}, nil))...)
		case Note:
			if strings.HasPrefix(e.Event, "service") {
				lines = append(lines, e.Text)
			}
		case Send:
			switch m := e.Message.(type) {
			case *message.TaskReady:
				lines = append(lines, fmt.Sprintf("c%d ready %s %v", e.Conn, m.Task, m.Ready))
			case *message.Services:
				lines = append(lines, fmt.Sprintf("c%d%s", e.Conn, showServices(m)))
			case *message.Update:
				if m.Status.State == offer.Error {
					lines = append(lines, m.Status.Message)
				}
				if taskend.Announced(m.Status) {
					lines = append(lines, fmt.Sprintf("exited %s %v", m.Status.TaskID, m.Status.State))
				}
			}
		}
	}
	return lines
}

func showServices(m *message.Services) (text string) {
	flag := func(set bool, word string) string { return map[bool]string{true: " " + word}[set] }
	text = flag(m.Reset, "reset") + flag(m.All, "all")
	for _, id := range m.Unheard {
		text += " unheard:" + string(id)
	}
	for _, u := range m.Updates {
		text += " " + u.Name + flag(!u.Exists, "gone") + flag(u.Parent, "parent") + flag(u.Replace, "=")
		for _, ch := range u.Changes {
			text += map[bool]string{true: " -", false: " +"}[ch.Remove] + string(ch.Endpoint.Task) + flag(ch.Remove && ch.Endpoint.IP != "", "peer")
		}
	}
	for _, p := range m.Ports {
		text += fmt.Sprintf(" %d:%s", p.Port, p.Name) + flag(p.Name != "" && !p.Narrow, "public")
	}
	return text
}

func (w serviceWorld) serviceTask(id, name string, servicePort uint16) offer.Task {
	port := 31000 + uint16(id[len(id)-1])
	return offer.Task{ID: offer.TaskID(id), Command: &offer.Command{Value: "true"}, Resources: parse(w.t, fmt.Sprintf("cpus:1;mem:64;ports:[%d-%[1]d]", port)),
		Discovery: &offer.Discovery{Name: name, Ports: []offer.DiscoveryPort{{Number: port, ServicePort: servicePort}}}}
}

// launch starts tasks with the offer of a slave.
func (w serviceWorld) launch(slave uint32, tasks ...offer.Task) []string {
	id := fmt.Sprintf("o-%d-%d", w.core.cfg.Reign, w.core.slaves.get(slave).offers[0])
	return w.send(frameworkConn, &message.Accept{Last: true, Offers: []offer.OfferID{offer.OfferID(id)}, Operations: []offer.Operation{offer.Launch(tasks...)}})
}

func (w serviceWorld) report(slave ConnID, task offer.TaskID, up bool) []string {
	return w.send(slave, &message.TaskService{Framework: "f-1", Task: task, State: message.ServiceState{IP: "10.0.0.1", Up: up}})
}

// comeBackWith re-registers a slave with one running task.
func (w serviceWorld) comeBackWith(slave int, t offer.Task, state message.ServiceState) []string {
	m := w.message("reregister", []string{fmt.Sprint("s-", slave), fmt.Sprint("host-", slave), "cpus:4;mem:4096;ports:[31000-32000]"}).(*message.SlaveReregister)
	state.IP = "10.0.0.1"
	m.Tasks = []message.SlaveTask{{Framework: "f-1", Role: "*", Task: t, Latest: offer.Running, Status: offer.Status{TaskID: t.ID, State: offer.Running}, Service: &state}}
	return w.send(ConnID(slave), m)
}

func (w serviceWorld) expect(got []string, want ...string) {
	w.t.Helper()
	require.Equal(w.t, want, got)
	require.NoError(w.t, w.core.Check())
}

func TestServices_AnnounceTheExitOfATaskThatAwaitsReadiness(t *testing.T) {
	w := newServiceWorld(t, 2)
	var tasks []offer.Task
	for _, id := range []string{"t1", "t2", "t3", "t4"} {
		task := w.serviceTask(id, "db", 0)
		task.Discovery.AwaitReady = id != "t4"
		tasks = append(tasks, task)
	}
	w.launch(1, tasks...)
	w.send(1, &message.StatusUpdate{Framework: "f-1", Status: &offer.Status{TaskID: "t2", State: offer.Running}, Latest: offer.Running})
	w.report(1, "t3", true)
	w.send(frameworkConn, &message.SetReady{Task: "t3", Slave: "s-1", Ready: true})
	exit := func(slave ConnID, task offer.TaskID) []string {
		return w.send(slave, &message.TaskService{Framework: "f-1", Task: task, State: message.ServiceState{Exited: true}})
	}

	w.expect(exit(2, "t1")) // not its task
	w.expect(exit(1, "t1"), "exited t1 TASK_STAGING")
	w.expect(exit(1, "t2"), "exited t2 TASK_RUNNING")
	w.expect(exit(1, "t3"))
	w.expect(exit(1, "t4"))
	w.expect(w.send(frameworkConn, &message.Reconcile{Tasks: []message.TaskRef{{Task: "t2"}, {Task: "t3"}}}), "exited t2 TASK_RUNNING")
}

func TestServices_FollowAvailability(t *testing.T) {
	w := newServiceWorld(t, 2)
	w.expect(w.send(2, &message.FollowServices{Begin: true}), "c2 reset all")
	w.expect(w.launch(1, w.serviceTask("t1", "DB.shop", 10000)), "c2 db.shop -t1", "c2 10000:db.shop")
	w.expect(w.report(2, "t1", true)) // not its task
	w.expect(w.report(1, "t1", false), "c2 db.shop -t1 peer")
	w.expect(w.report(1, "t1", true), "c2 db.shop +t1")
	before := w.core.View()
	w.expect(w.report(1, "t1", false), "c2 db.shop -t1 peer")
	require.True(t, w.core.unavailable(w.core.tasks.find(1, "t1")))
	w.expect(w.send(1, &message.StatusUpdate{Framework: "f-1", Status: &offer.Status{TaskID: "t1", State: offer.Failed}, Latest: offer.Failed}),
		"c2 db.shop gone -t1", "c2 10000:")

	found, complete := before.Services("db.shop")
	require.True(t, complete)
	require.Equal(t, []Service{{Name: "db.shop", Instances: 1, Available: 1, Endpoints: []offer.Endpoint{{Framework: "f-1", Task: "t1", Slave: "s-1", IP: "10.0.0.1",
		Ports: []offer.EndpointPort{{Number: 31049, VirtualPort: 31049, ServicePort: 10000}}}}}}, found)
	found, _ = before.Filtered(func(offer.Framework) bool { return false }).Services("")
	require.Empty(t, found)
	for task, want := range map[offer.TaskID]int{"t1": 1, "other": 0} {
		shared := before.Sharing(func(_ *offer.Framework, id offer.TaskID) bool { return id == task })
		found, _ = shared.Filtered(func(offer.Framework) bool { return false }).Services("")
		require.Len(t, found, want, task)
	}
}

func TestServices_ReadinessGate(t *testing.T) {
	w := newServiceWorld(t, 1)
	task := w.serviceTask("t1", "db", 0)
	task.Discovery.AwaitReady = true
	w.launch(1, task)
	w.send(1, &message.FollowServices{Begin: true})
	// A slave that has not reported may be of a release that does not know the message.
	w.expect(w.send(frameworkConn, &message.SetReady{Task: "t1", Ready: true}))
	w.expect(w.report(1, "t1", true), "c1 ready t1 true", "c1 db +t1")
	w.expect(w.send(frameworkConn, &message.SetReady{Task: "t1"}), "c1 ready t1 false", "c1 db -t1 peer")

	// A new leader takes the slave's word, unless the framework has spoken.
	w.lead()
	w.comeBackWith(1, task, message.ServiceState{Up: true, Ready: true})
	w.expect(w.send(1, &message.FollowServices{Begin: true}), "c1 reset all db = +t1")
	w.lead()
	w.send(frameworkConn, w.message("subscribe", []string{"web", "can=partitions", "timeout=1h", "id=f-1"}))
	w.send(frameworkConn, &message.SetReady{Task: "t1", Slave: "s-1"})
	w.expect(w.comeBackWith(1, task, message.ServiceState{Up: true, Ready: true}), "c1 ready t1 false")
	w.expect(w.send(1, &message.FollowServices{Begin: true}), "c1 reset all db = -t1 peer")
}

func TestServices_NewLeaderWipesNothingEarly(t *testing.T) {
	w := newServiceWorld(t, 3)
	w.lead()
	w.comeBackWith(1, w.serviceTask("t1", "db", 0), message.ServiceState{Up: true})
	w.expect(w.send(1, &message.FollowServices{Begin: true}), "c1 all db +t1")
	w.expect(w.comeBackWith(2, w.serviceTask("t2", "db", 0), message.ServiceState{Up: true}), "c1 db +t2")
	w.send(2, &message.StatusUpdate{Framework: "f-1", Status: &offer.Status{TaskID: "t2", State: offer.Failed}, Latest: offer.Failed})
	w.expect(w.send(2, &message.FollowServices{Begin: true}), "c2 all db -t2 +t1")
	_, complete := w.core.View().Services("db")
	require.False(t, complete)
	w.expect(w.comeBackWith(3, w.serviceTask("t3", "db", 0), message.ServiceState{Up: true}),
		"c1 db +t3", "c2 db +t3", "c1 reset all db = +t1 +t3", "c2 reset all db = +t1 +t3")
}

func TestServices_UnreachableSlaveLeaves(t *testing.T) {
	w := newServiceWorld(t, 1)
	task := w.serviceTask("t1", "db", 0)
	w.launch(1, task)
	w.report(1, "t1", true)
	endpoints := func() int {
		found, _ := w.core.View().Services("db")
		return len(found[0].Endpoints)
	}
	w.line("c1 closes")
	require.Equal(t, 1, endpoints(), "a slave that restarts keeps its tasks")
	w.line("idle 15m")
	require.Equal(t, 0, endpoints())
	w.comeBackWith(1, task, message.ServiceState{Up: true})
	require.Equal(t, 1, endpoints())
}

func TestServices_PeerLeavesWithItsSlave(t *testing.T) {
	w := newServiceWorld(t, 1)
	task := w.serviceTask("t1", "db", 0)
	w.launch(1, task)
	w.report(1, "t1", false)
	require.Len(t, w.core.copyOf("db").Changes, 1)
	w.line("c1 closes")
	w.line("idle 15m")
	require.Empty(t, w.core.copyOf("db").Changes)
	w.comeBackWith(1, task, message.ServiceState{})
	require.Len(t, w.core.copyOf("db").Changes, 1)
}

func TestServices_BadInput(t *testing.T) {
	w := newServiceWorld(t, 1)
	foreign := w.serviceTask("t5", "ssh", 2222)
	foreign.Discovery.Ports[0].Number = 22
	const label = `service name "My_DB": "my_db" is not a valid DNS label (allowed: 1 to 63 letters, digits and inner hyphens)`
	w.expect(w.launch(1, w.serviceTask("t1", "a", 10000), w.serviceTask("t2", "b", 10000), w.serviceTask("t3", "My_DB", 0), w.serviceTask("t4", "My_DB", 10001), foreign),
		"service port 10000 of b is not served: it is taken by another service", label, "discovery: "+label)
	found, _ := w.core.View().Services("b")
	require.Equal(t, []string{"service port 10000 of b is not served: it is taken by a"}, found[0].Problems)
	w.expect(w.send(1, &message.FollowServices{Begin: true}), "c1 reset all a = b = ssh = 10000:a")
	w.expect(w.send(1, &message.StatusUpdate{Framework: "f-1", Status: &offer.Status{TaskID: "t1", State: offer.Finished}, Latest: offer.Finished}),
		"c1 a gone -t1", "c1 10000:b")
}

// In a large cluster a change goes only to the slaves that use the name, also if it has a service port.
func TestServices_ChangeGoesToFollowersOnly(t *testing.T) {
	w := newServiceWorld(t, maxFullCopies+1)
	w.launch(1, w.serviceTask("t1", "db", 10000))
	for n := range ConnID(maxFullCopies + 1) {
		require.Equal(t, []string{fmt.Sprintf("c%d reset 10000:db", n+1)}, w.send(n+1, &message.FollowServices{Begin: true}))
	}
	w.expect(w.send(7, &message.FollowServices{Follow: []string{"db", "none"}}), "c7 db = none gone =")
	w.send(8, &message.FollowServices{Follow: []string{"db"}})
	w.expect(w.report(1, "t1", true), "c7 db +t1", "c8 db +t1")
	w.send(7, &message.FollowServices{Unfollow: []string{"db"}})
	w.step(Disconnected{Conn: 8})
	w.expect(w.report(1, "t1", false))
}

func TestServices_FollowerLearnsWhetherANameIsAParent(t *testing.T) {
	w := newServiceWorld(t, maxFullCopies+1)
	w.send(7, &message.FollowServices{Begin: true})
	w.expect(w.send(7, &message.FollowServices{Follow: []string{"shop"}}), "c7 shop gone =")
	w.expect(w.launch(1, w.serviceTask("t1", "db.eu.shop", 0), w.serviceTask("t2", "web.shop", 0)), "c7 shop gone parent")
	w.expect(w.send(7, &message.FollowServices{Follow: []string{"eu.shop", "hop"}}), "c7 eu.shop gone parent = hop gone =")
	end := func(id offer.TaskID) []string {
		return w.send(1, &message.StatusUpdate{Framework: "f-1", Status: &offer.Status{TaskID: id, State: offer.Failed}, Latest: offer.Failed})
	}
	w.expect(end("t1"), "c7 eu.shop gone")
	w.expect(end("t2"), "c7 shop gone")
}

func TestSplitServices_KeepsEveryChange(t *testing.T) {
	changes := make([]message.EndpointChange, 10_000)
	for i := range changes {
		changes[i].Endpoint.Task = offer.TaskID(fmt.Sprint(i))
	}
	parts := splitServices(message.Services{Reset: true, Updates: []message.ServiceUpdate{{Name: "db", Replace: true, Changes: changes}}})
	require.Greater(t, len(parts), 2)
	var joined []message.EndpointChange
	for i, p := range parts {
		require.Equal(t, []bool{i == 0, i == 0, i < len(parts)-1}, []bool{p.Reset, p.Updates[0].Replace, p.More})
		joined = append(joined, p.Updates[0].Changes...)
	}
	require.Equal(t, changes, joined)
}

// A recording's checkpoint may be taken while changes wait to be published.
func TestServices_SurviveACheckpoint(t *testing.T) {
	w := newServiceWorld(t, 1)
	w.launch(1, w.serviceTask("t1", "db", 10000))
	w.send(1, &message.FollowServices{Begin: true})
	w.core.Step(w.now, Received{Conn: 1, Message: &message.TaskService{Framework: "f-1", Task: "t1", State: message.ServiceState{IP: "10.0.0.1", Up: true}}}, nil)
	w.restore(coreImages(t))
	require.Equal(t, w.now, w.core.Deadline())
	w.expect(w.drain(nil), "c1 db +t1")
}

func TestServices_ContestedPortSurvivesFailover(t *testing.T) {
	w := newServiceWorld(t, 2)
	a, b := w.serviceTask("t1", "a", 10000), w.serviceTask("t2", "b", 10000)
	w.launch(2, b)
	w.launch(1, a)
	fixture, err := os.ReadFile("testdata/fixtures/port-holders.json")
	require.NoError(t, err)
	stored, _ := w.state.Items().Get("services", "port-holders")
	require.JSONEq(t, string(fixture), string(stored.Value))

	const taken = "service port 10000 of a is not served: it is taken by another service"
	w.lead()
	w.expect(w.comeBackWith(1, a, message.ServiceState{}), taken)
	w.expect(w.send(1, &message.FollowServices{Begin: true}), "c1 all a -t1 peer") // the slave keeps the port as it has it
	require.Contains(t, w.comeBackWith(2, b, message.ServiceState{}), "c1 reset all a = -t1 peer b = -t2 peer 10000:b")

	// A holder that has ended meanwhile loses the port once every slave is back.
	w.lead()
	w.comeBackWith(1, a, message.ServiceState{})
	w.comeBackWith(2, w.serviceTask("t3", "c", 0), message.ServiceState{})
	w.expect(w.send(1, &message.FollowServices{Begin: true}), "c1 reset all a = -t1 peer c = -t3 peer 10000:a")
	require.Zero(t, w.state.Items().Len())
}

// A port is public while an instance of its holder has the access anyone.
func TestServices_PortIsNarrowByDefault(t *testing.T) {
	w := newServiceWorld(t, 4)
	public := func(id, name string) offer.Task {
		task := w.serviceTask(id, name, 10000)
		task.Discovery.Access = offer.AccessAnyone
		return task
	}
	end := func(slave ConnID, id offer.TaskID) []string {
		return w.send(slave, &message.StatusUpdate{Framework: "f-1", Status: &offer.Status{TaskID: id, State: offer.Finished}, Latest: offer.Finished})
	}
	w.send(1, &message.FollowServices{Begin: true})
	w.expect(w.launch(1, w.serviceTask("t1", "a", 10000)), "c1 a -t1", "c1 10000:a")
	w.expect(w.launch(2, public("t2", "b")), "service port 10000 of b is not served: it is taken by another service", "c1 b -t2")
	w.expect(w.launch(3, public("t3", "a")), "c1 a -t3", "c1 10000:a public")
	w.expect(end(3, "t3"), "c1 a -t3", "c1 10000:a")
	w.expect(end(1, "t1"), "c1 a gone -t1", "c1 10000:b public")

	w.lead()
	w.comeBackWith(2, public("t2", "b"), message.ServiceState{})
	w.expect(w.send(2, &message.FollowServices{Begin: true}), "c2 all b -t2 peer 10000:b public")
}

func TestServices_PodIsOneInstance(t *testing.T) {
	w := newServiceWorld(t, 1)
	main, side := w.serviceTask("t1", "web", 0), w.serviceTask("t2", "web", 0)
	main.Gang, side.Gang = "pod", "pod"
	w.launch(1, main, side, w.serviceTask("t3", "web", 0))
	for n, task := range []offer.TaskID{"t1", "t2", "t3"} {
		w.report(1, task, true)
		found, _ := w.core.View().Services("web")
		require.Equal(t, []int{2, n}, []int{found[0].Instances, found[0].Available})
	}
}

func TestServices_FrameworksLearnThatNamesAreServed(t *testing.T) {
	w := newServiceWorld(t, 2)
	recipients := func(conn ConnID, m message.Message) (to []ConnID) {
		for effects := w.core.Step(w.now, Received{Conn: conn, Message: m}, nil); len(effects) > 0; effects = effects[1:] {
			if p, ok := effects[0].(Propose); ok {
				results := w.state.Apply(registry.Entry{Reign: w.core.cfg.Reign, Commands: p.Commands})
				effects = append(effects, w.core.Step(w.now, Committed{Token: p.Token, Results: results}, nil)...)
			}
			if send, ok := effects[0].(Send); ok && reflect.DeepEqual(send.Message, &message.Heartbeat{ServesNames: true}) {
				to = append(to, send.Conn)
			}
		}
		return to
	}
	require.Empty(t, recipients(50, w.message("subscribe", []string{"early"})))
	require.Equal(t, []ConnID{frameworkConn, 50}, recipients(1, &message.FollowServices{Begin: true}))
	require.Empty(t, recipients(2, &message.FollowServices{Begin: true}))
	require.Equal(t, []ConnID{51}, recipients(51, w.message("subscribe", []string{"late"})))
}

func TestServices_LookupsServeNoNamesOrPorts(t *testing.T) {
	w := newServiceWorld(t, 2)
	w.expect(w.send(2, &message.FollowServices{Lookups: true}), "c2 reset all")
	w.expect(w.launch(1, w.serviceTask("t1", "db", 10000)), "c2 db -t1")
	w.expect(w.report(1, "t1", true), "c2 db +t1")
	w.expect(w.send(2, &message.FollowServices{Lookups: true, Begin: true}), "c2 reset all db = +t1")
	require.False(t, w.core.View().ServesNames())
}

// BenchmarkServiceChange times a change of one instance's health, in a cluster of 10,000 slaves and
// 1,000 services, for names that different numbers of slaves use.
func BenchmarkServiceChange(b *testing.B) {
	const slaves, names = 10_000, 1000
	w := newServiceWorld(b, 0)
	for n := 1; n <= slaves; n++ {
		m := w.message("register", []string{fmt.Sprint("host-", n), "cpus:4;mem:4096;ports:[31000-32000]"}).(*message.SlaveRegister)
		m.Nonce = offer.UUID{1, byte(n >> 8), byte(n)}
		w.send(ConnID(n), m)
	}
	w.lead()
	for n := range slaves {
		w.comeBackWith(n+1, w.serviceTask(fmt.Sprint("t", n), fmt.Sprint("name", n%names), uint16(10000+n%names)), message.ServiceState{})
	}
	users := []int{0, 10, 100, 1000, slaves} // of the first names; each slave also uses one of the rest
	for n := range slaves {
		follow := []string{fmt.Sprint("name", len(users)+n%(names-len(users)))}
		for name, count := range users {
			if n < count {
				follow = append(follow, fmt.Sprint("name", name))
			}
		}
		w.core.Step(w.now, Received{Conn: ConnID(n + 1), Message: &message.FollowServices{Begin: true, Follow: follow}}, nil)
	}
	for w.core.services.pending() {
		w.core.Step(w.now, Tick{}, nil)
	}
	for name, count := range users {
		b.Run(fmt.Sprint("users=", count), func(b *testing.B) {
			change := &message.TaskService{Framework: "f-1", Task: offer.TaskID(fmt.Sprint("t", name)), State: message.ServiceState{IP: "10.0.0.1"}}
			var effects []Effect
			for b.Loop() {
				change.State.Up = !change.State.Up
				effects = w.core.Step(w.now, Received{Conn: ConnID(name + 1), Message: change}, effects[:0])
				effects = w.core.Step(w.now, Tick{}, effects)
			}
			b.ReportMetric(float64(len(effects)), "messages/op")
		})
	}
}
