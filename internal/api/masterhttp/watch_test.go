package masterhttp_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/masterhttp"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A reading client gets what is written at once, or holds the writer up.
type reading struct {
	*httptest.ResponseRecorder
	to net.Conn
}

func (r *reading) Write(b []byte) (int, error)         { return r.to.Write(b) }
func (r *reading) SetWriteDeadline(at time.Time) error { return r.to.SetWriteDeadline(at) }

// A watcher subscribes as an operator does.
type watcher struct {
	t      *testing.T
	events *bufio.Reader
	leave  context.CancelFunc
	done   chan struct{}
}

func watch(t *testing.T, h http.Handler) *watcher {
	ctx, cancel := context.WithCancel(t.Context())
	r := httptest.NewRequestWithContext(ctx, "POST", masterhttp.OperatorPath, strings.NewReader(`{"type":"SUBSCRIBE"}`))
	r.Header.Set("Content-Type", "application/json")
	near, far := net.Pipe()
	w := &watcher{t: t, events: bufio.NewReader(near), leave: cancel, done: make(chan struct{})}
	go func() {
		defer close(w.done)
		h.ServeHTTP(&reading{httptest.NewRecorder(), far}, r)
		_ = far.Close()
	}()
	return w
}

// next is the next event in a few words.
func (w *watcher) next() string {
	e := event(w.t, w.events)
	kind := e["type"].(string)
	body, _ := e[strings.ToLower(kind)].(map[string]any)
	at := func(path ...string) (v any) {
		v = body
		for _, p := range path {
			v = v.(map[string]any)[p]
		}
		return v
	}
	switch kind {
	case "TASK_ADDED":
		return fmt.Sprintln(kind, at("task", "task_id", "value"), at("task", "state"))
	case "TASK_UPDATED":
		return fmt.Sprintln(kind, at("status", "task_id", "value"), at("state"))
	case "AGENT_ADDED":
		return fmt.Sprintln(kind, at("agent", "agent_info", "hostname"))
	case "AGENT_REMOVED":
		return fmt.Sprintln(kind, at("agent_id", "value"))
	case "FRAMEWORK_ADDED", "FRAMEWORK_UPDATED":
		return fmt.Sprintln(kind, at("framework", "framework_info", "name"), at("framework", "connected"))
	case "FRAMEWORK_REMOVED":
		return fmt.Sprintln(kind, at("framework_info", "name"))
	}
	return kind + "\n"
}

func TestOperatorsAreToldWhatChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := aCluster(t)
		var view atomic.Pointer[mastercore.View]
		view.Store(c.core.View())
		s := source(view.Load())
		s.View = func(context.Context) *mastercore.View { return view.Load() }
		w := watch(t, masterhttp.New(s))
		first := event(t, w.events)
		require.Equal(t, "SUBSCRIBED", first["type"])
		state := first["subscribed"].(map[string]any)
		require.Equal(t, 15.0, state["heartbeat_interval_seconds"])
		require.Len(t, state["get_state"].(map[string]any)["get_tasks"].(map[string]any)["tasks"], 1)
		told := func(want string) {
			t.Helper()
			view.Store(c.core.View())
			got := ""
			for range strings.Count(want, "\n") {
				got += w.next()
			}
			require.Equal(t, want, got)
		}
		c.step(mastercore.Received{Conn: 2, Message: &message.Suppress{}}) // so that no offer is rescinded for it
		c.step(mastercore.Received{Conn: 4, Message: &message.Subscribe{Nonce: offer.UUID{5}, Framework: offer.Framework{Name: "new", Roles: []string{"ops"}, FailoverTimeout: time.Hour,
			Capabilities: offer.PartitionAware}}})
		c.step(mastercore.Received{Conn: 3, Message: &message.SlaveRegister{Nonce: offer.UUID{4}, Slave: offer.Slave{Hostname: "h2", Resources: resource.Must("cpus:8;mem:64")}}})
		told("FRAMEWORK_ADDED new true\nAGENT_ADDED h2\n")

		launch := func(ids ...offer.TaskID) {
			var tasks []offer.Task
			for _, id := range ids {
				tasks = append(tasks, offer.Task{ID: id, SlaveID: "s-1", Resources: resource.Must("cpus:0.001"), Command: &offer.Command{Value: "true", Shell: true}})
			}
			c.now = c.now.Add(10 * time.Second)
			c.step(mastercore.Tick{})
			for o := range c.core.View().Offers() {
				if o.SlaveID == "s-1" && o.FrameworkID == "f-2" {
					c.step(mastercore.Received{Conn: 4, Message: &message.Accept{Last: true, Offers: []offer.OfferID{o.ID}, Operations: []offer.Operation{offer.Launch(tasks...)}}})
					return
				}
			}
			require.Fail(t, "nothing was offered")
		}
		n := 0
		update := func(id offer.TaskID, state offer.State) {
			n++
			st := &offer.Status{TaskID: id, SlaveID: "s-1", State: state, UUID: offer.UUID{9, byte(n), byte(n >> 8)}, Time: c.now}
			c.step(mastercore.Received{Conn: 1, Message: &message.StatusUpdate{Framework: "f-2", Latest: state, Status: st}})
			c.step(mastercore.Received{Conn: 4, Message: &message.Acknowledge{Slave: "s-1", Task: id, UUID: st.UUID}})
		}
		launch("a")
		told("TASK_ADDED a TASK_STAGING\n")
		update("a", offer.Running)
		told("TASK_UPDATED a TASK_RUNNING\n")
		launch("b", "c")
		update("b", offer.Finished)
		told("TASK_ADDED b TASK_FINISHED\nTASK_UPDATED b TASK_FINISHED\nTASK_ADDED c TASK_STAGING\n")

		// More end at once than a master remembers.
		many := make([]offer.TaskID, 1000)
		for i := range many {
			many[i] = offer.TaskID(fmt.Sprint("m", i))
		}
		update("c", offer.Failed)
		launch(many...)
		for _, id := range many {
			update(id, offer.Finished)
		}
		view.Store(c.core.View())
		require.Equal(t, "TASK_UPDATED c TASK_UNKNOWN\n", w.next())
		for range 2 * len(many) {
			require.Contains(t, w.next(), " TASK_FINISHED")
		}

		c.step(mastercore.Disconnected{Conn: 4})
		told("FRAMEWORK_UPDATED new false\n")
		c.step(mastercore.Called{Token: 9, Call: message.Operate{Verb: message.VerbTeardown, Framework: "f-2"}})
		told("TASK_UPDATED a TASK_KILLED\nFRAMEWORK_REMOVED new\n")
		c.step(mastercore.Called{Token: 10, Call: message.Operate{Verb: message.VerbMarkGone, Slave: "s-1"}})
		told("TASK_UPDATED t1 TASK_GONE_BY_OPERATOR\nAGENT_REMOVED s-1\n")
		at := time.Now()
		require.Equal(t, "HEARTBEAT\n", w.next())
		require.LessOrEqual(t, time.Since(at), 15*time.Second)
		view.Store(nil) // it does not lead any more
		_, err := w.events.ReadByte()
		require.ErrorIs(t, err, io.EOF)
		<-w.done
	})
}

func TestAnOperatorWhoDoesNotReadIsCutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := watch(t, masterhttp.New(source(aView(t))))
		require.Equal(t, "SUBSCRIBED\n", w.next())
		at := time.Now()
		<-w.done // the next heartbeat finds nobody
		require.Equal(t, 30*time.Second, time.Since(at))
	})
}

func TestAFewOperatorsWatchAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := masterhttp.New(source(aView(t)))
		var all []*watcher
		for range 32 {
			w := watch(t, h)
			require.Equal(t, "SUBSCRIBED\n", w.next())
			all = append(all, w)
		}
		require.Equal(t, "503 too many event streams are open (allowed: 32) (REASON_LIMIT_REACHED)\n", asked(h, `{"type":"SUBSCRIBE"}`))
		all[0].leave()
		<-all[0].done
		all[0] = watch(t, h)
		require.Equal(t, "SUBSCRIBED\n", all[0].next())
		for _, w := range all {
			w.leave()
			<-w.done
		}
	})
}
