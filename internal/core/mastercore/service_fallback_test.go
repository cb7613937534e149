package mastercore

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

func TestServices_Fallback(t *testing.T) {
	published := func(w serviceWorld, want ...offer.TaskID) {
		w.t.Helper()
		var got []offer.TaskID
		for _, ch := range w.core.copyOf("db").Changes {
			if !ch.Remove {
				got = append(got, ch.Endpoint.Task)
			}
		}
		require.Equal(w.t, want, got)
	}
	// t1 and t2 are on unreachable slaves, and t3 is starting.
	begin := func(t *testing.T) serviceWorld {
		w := newServiceWorld(t, 5)
		for n, id := range []string{"t1", "t2", "t3"} {
			w.launch(uint32(n+1), w.serviceTask(id, "db", 0))
		}
		w.report(1, "t1", true)
		w.report(2, "t2", true)
		w.line("c1 closes")
		w.line("idle 2m")
		published(w, "t2")
		w.line("c2 closes")
		w.line("idle 2m")
		published(w, "t1", "t2")
		return w
	}
	t.Run("UntilAnotherIsAvailable", func(t *testing.T) {
		w := begin(t)
		found, _ := w.core.View().Services("db")
		require.Zero(t, found[0].Available)
		require.Len(t, found[0].Endpoints, 2)
		w.send(5, &message.FollowServices{Begin: true})
		w.expect(w.report(3, "t3", true), "c5 db +t3 -t1 -t2")
		w.expect(w.report(3, "t3", false), "c5 db -t3 peer +t1 +t2")
	})
	t.Run("ForTenMinutes", func(t *testing.T) {
		w := begin(t)
		w.line("idle 8m")
		published(w, "t2")
		w.line("idle 2m")
		published(w)
		require.Empty(t, w.core.services.fallbacks)
	})
	t.Run("NotOnceGoneOrUnhealthy", func(t *testing.T) {
		w := begin(t)
		w.line("operate gone slave=s-1")
		published(w, "t2")
		w.comeBackWith(2, w.serviceTask("t2", "db", 0), message.ServiceState{})
		published(w)
	})
	t.Run("KilledIsNotPublishedAgain", func(t *testing.T) {
		w := begin(t)
		w.report(3, "t3", true)
		w.send(5, &message.FollowServices{Begin: true})
		w.send(frameworkConn, &message.KillTask{Task: "t1"})
		w.expect(w.comeBackWith(1, w.serviceTask("t1", "db", 0), message.ServiceState{Up: true}), "c5 db -t1")
		w.expect(w.report(1, "t1", true))
		w.expect(w.comeBackWith(2, w.serviceTask("t2", "db", 0), message.ServiceState{Up: true}), "c5 db +t2")
	})
}

func TestServices_UnheardSlaves(t *testing.T) {
	follow := func(w serviceWorld) []string { return w.send(1, &message.FollowServices{Begin: true}) }
	// failOver elects a leader to which only s-1 reports.
	failOver := func(w serviceWorld) {
		w.lead()
		w.comeBackWith(1, w.serviceTask("t1", "web", 0), message.ServiceState{Up: true})
		w.line("idle 2m")
	}
	begin := func(t *testing.T) serviceWorld {
		w := newServiceWorld(t, 2)
		failOver(w)
		w.expect(follow(w), "c1 reset all unheard:s-2 web = +t1")
		return w
	}

	t.Run("ForTenMinutesUnderAnyLeader", func(t *testing.T) {
		w := begin(t)
		w.line("idle 5m")
		failOver(w)
		w.expect(follow(w), "c1 reset all unheard:s-2 web = +t1")
		w.line("idle 3m")
		w.expect(follow(w), "c1 reset all web = +t1")
		failOver(w)
		w.expect(follow(w), "c1 reset all web = +t1")
	})
	t.Run("UntilItReturns", func(t *testing.T) {
		w := begin(t)
		w.expect(w.comeBackWith(2, w.serviceTask("t2", "db", 0), message.ServiceState{Up: true}),
			"c1 db +t2", "c1 reset all db = +t2 web = +t1")
	})
	t.Run("UntilItIsGone", func(t *testing.T) {
		w := begin(t)
		w.line("operate gone slave=s-2")
		require.Empty(t, w.core.View().UnheardSlaves())
	})
}

// A slave that has rebooted reports no task, so only a full copy removes its endpoints.
func TestServices_UnheardSlaveReturnsBeforeOthers(t *testing.T) {
	comeBack := func(w serviceWorld, n int) []string {
		args := []string{fmt.Sprint("s-", n), fmt.Sprint("host-", n), "cpus:4;mem:4096;ports:[31000-32000]"}
		return w.send(ConnID(n), w.message("reregister", args))
	}
	// begin leaves s-1 to s-3 unheard, and c4 following.
	begin := func(t *testing.T, slaves int) serviceWorld {
		w := newServiceWorld(t, slaves)
		w.lead()
		for n := 4; n <= slaves; n++ {
			comeBack(w, n)
		}
		w.line("idle 2m")
		w.send(4, &message.FollowServices{Begin: true})
		require.Len(t, w.core.View().UnheardSlaves(), 3)
		return w
	}

	t.Run("SmallCluster", func(t *testing.T) {
		w := begin(t, 10)
		w.expect(comeBack(w, 1), "c4 reset all unheard:s-2 unheard:s-3")
	})
	t.Run("LargeClusterSharesOneCopy", func(t *testing.T) {
		w := begin(t, maxFullCopies+4)
		w.expect(comeBack(w, 1))
		w.expect(comeBack(w, 2))
		w.now = w.now.Add(returnBatch)
		w.expect(w.drain(w.core.Step(w.now, Tick{}, nil)), "c4 reset unheard:s-3")
		w.expect(comeBack(w, 3), "c4 reset")
	})
}
