package master_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func (p *peer) launchInParts(o offer.Offer, tasks []offer.Task) {
	m := accept([]offer.OfferID{o.ID}, offer.Launch(tasks...))
	m.Filter.Refuse = offer.NoFilter
	for _, part := range m.Parts(1 << 20) {
		p.send(part)
	}
}

func TestBacklog_Launches(t *testing.T) {
	testenv.Integration(t) // slow
	data := make([]byte, offer.MaxTaskBytes-1024)

	attack(t, "a slave is not offered until it has caught up", func(t *testing.T, a *arena) {
		slave, framework := a.dial(), a.dial()
		id := slave.register(roomySlave)
		framework.subscribe(offer.Framework{Name: "bulk"})
		framework.launchInParts(framework.offer(id), smallTasks(0, 36, data))
		offered := func() bool {
			time.Sleep(time.Second)
			state, err := a.m.Books(t.Context())
			require.NoError(t, err)
			for line := range strings.Lines(state) {
				if strings.HasPrefix(line, "o-") && strings.Contains(line, string(id)) {
					return true
				}
			}
			return false
		}
		for n := 0; n < 36; {
			require.False(t, n < 30 && offered(), "after %d launches", n)
			for _, got := range next[*message.Launch](slave).Tasks {
				require.EqualValues(t, fmt.Sprint("t", n), got.ID)
				n++
			}
			slave.send(&message.Pong{})
		}
		require.True(t, offered())
	})

	attack(t, "messages for executors keep no slave from being offered", func(t *testing.T, a *arena) {
		slave, framework := a.dial(), a.dial()
		id := slave.register(roomySlave)
		framework.subscribe(offer.Framework{Name: "chatty"})
		held := framework.offer(id)
		m := &message.ToExecutor{Slave: id, Executor: "e", Data: make([]byte, message.MaxDataBytes)}
		for range (36 << 20) / len(m.Data) {
			framework.send(m)
		}
		time.Sleep(time.Second)
		state, err := a.m.Books(t.Context())
		require.NoError(t, err)
		require.Contains(t, state, "\n"+string(held.ID)+" ")
	})

	attack(t, "a slave stays while its pings wait behind launches", func(t *testing.T, a *arena) {
		slave, framework := a.dial(), a.dial()
		id := slave.register(roomySlave)
		framework.subscribe(offer.Framework{Name: "bulk"})
		framework.launchInParts(framework.offer(id), smallTasks(0, 24, data))
		for n := 0; n < 24; n += len(next[*message.Launch](slave).Tasks) {
			time.Sleep(8 * time.Second)
		}
		require.True(t, next[*message.Ping](slave).Connected)
	})
}

func TestBacklog_Statuses(t *testing.T) {
	testenv.Integration(t)
	const tasks = 2000
	// start returns a slave that runs tasks of the framework, and their statuses of ordinary size.
	start := func(a *arena) (slave, framework *peer, statuses []message.Message) {
		slave, framework = a.dial(), a.dial()
		id := slave.register(roomySlave)
		owner := framework.subscribe(offer.Framework{Name: "bulk"})
		var list []offer.Task
		for i := range tasks {
			list = append(list, task(fmt.Sprintf("%0250d", i), resource.Must("cpus:0.1;mem:1")))
			statuses = append(statuses, &message.StatusUpdate{Framework: owner, Latest: offer.Running,
				Status: &offer.Status{TaskID: list[i].ID, State: offer.Running, UUID: offer.UUID{1}, Message: strings.Repeat("x", 480)}})
		}
		framework.launchInParts(framework.offer(id), list)
		for n := 0; n < tasks; {
			n += len(next[*message.Launch](slave).Tasks)
		}
		return slave, framework, statuses
	}

	attack(t, "small statuses wait on their slaves", func(t *testing.T, a *arena) {
		slave, framework, statuses := start(a)
		for range 55 { // as if from as many slaves
			slave.send(statuses...)
			time.Sleep(time.Millisecond)
		}
		framework.send(&message.ListSlaves{})
		next[*message.SlaveList](framework)
		next[*message.Resend](slave)
	})

	attack(t, "every reconciliation is answered", func(t *testing.T, a *arena) {
		slave, framework, statuses := start(a)
		slave.send(statuses...)
		var refs []message.TaskRef
		for range tasks {
			refs = append(refs, message.TaskRef{Task: next[*message.Update](framework).Status.TaskID})
		}
		const requests = 150
		for range requests {
			framework.send(&message.Reconcile{Tasks: refs[:1000]})
		}
		time.Sleep(time.Second)
		framework.send(&message.Reconcile{})
		for range requests*1000 + tasks {
			require.Equal(t, offer.ReasonReconciliation, next[*message.Update](framework).Status.Reason)
		}
	})
}
