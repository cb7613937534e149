package client

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/dial"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/offer"
)

// A deadSlave is a leader's view of one task, on a slave that nothing reaches.
type deadSlave struct {
	taskState  atomic.Pointer[offer.State] // nil if the leader does not know the task
	slaveState atomic.Pointer[string]
}

func (d *deadSlave) set(task *offer.State, slave string) {
	d.taskState.Store(task)
	d.slaveState.Store(&slave)
}

func (d *deadSlave) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "/health", "/leader":
	case "/tasks":
		var tasks []Task
		if state := d.taskState.Load(); state != nil {
			tasks = append(tasks, Task{ID: "t", Framework: "f-1", Slave: "s-1", State: *state})
		}
		_ = json.NewEncoder(w).Encode(map[string]any{"tasks": tasks})
	case "/slaves":
		slaves := []slaveRow{{Slave{ID: "s-1", State: *d.slaveState.Load()}, "slave(1)@127.0.0.2:1"}}
		_ = json.NewEncoder(w).Encode(map[string]any{"slaves": slaves})
	default:
		w.WriteHeader(http.StatusBadGateway)
	}
}

func TestLog_UnreachableTask(t *testing.T) {
	const timeout, forEver = 30 * time.Second, 5 * time.Minute
	running, unreachable := new(offer.Running), new(offer.Unreachable)
	for name, c := range map[string]struct {
		story func(*deadSlave)
		ended bool
		want  time.Duration
	}{
		"stays unreachable":       {want: timeout, story: func(d *deadSlave) { d.set(unreachable, "unreachable") }},
		"unknown to a new leader": {want: timeout, story: func(d *deadSlave) { d.set(nil, "unreachable") }},
		"returns for a while": {want: 40*time.Second + timeout, story: func(d *deadSlave) {
			d.set(unreachable, "unreachable")
			time.Sleep(20 * time.Second)
			d.set(running, "connected")
			time.Sleep(20 * time.Second)
			d.set(unreachable, "unreachable")
		}},
		"its slave restarts":       {want: forEver, story: func(d *deadSlave) { d.set(running, "disconnected") }},
		"the caller knows its end": {want: forEver, story: func(d *deadSlave) { d.set(unreachable, "unreachable") }, ended: true},
	} {
		t.Run(name, func(t *testing.T) {
			defer func() { dial.Substitute = nil }() // once the goroutines of the bubble have ended
			synctest.Test(t, func(t *testing.T) {
				network := memtransport.New()
				dial.Substitute = network.From("client").Dial
				network.Cut("client", "127.0.0.2")
				listener, err := network.Listen(t.Context(), "127.0.0.1:1")
				require.NoError(t, err)
				leader := &deadSlave{}
				leader.set(running, "connected")
				server := &http.Server{Handler: leader}
				go func() { _ = server.Serve(listener) }()
				defer time.Sleep(time.Minute) // for abandoned dials
				defer server.Close()
				client, err := New(Config{Masters: []string{"127.0.0.1:1"}, Timeout: timeout})
				require.NoError(t, err)
				defer client.Close()

				ctx, cancel := context.WithTimeout(t.Context(), forEver)
				defer cancel()
				options := OutputOptions{Follow: true}
				if c.ended {
					options.Ended = make(chan struct{})
				}
				began := time.Now()
				time.AfterFunc(time.Second/2, func() { c.story(leader) })
				err = client.Log(ctx, offer.LogRef{Framework: "f-1", Task: "t"}, io.Discard, options)

				require.WithinRange(t, time.Now(), began.Add(c.want), began.Add(c.want+3*time.Second), err)
				if c.want != forEver {
					require.ErrorContains(t, err, `task "t": its slave s-1 has been unreachable for 30s`)
				}
			})
		})
	}
}
