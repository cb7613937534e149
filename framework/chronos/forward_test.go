package chronos

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/store"
)

func newInstance(t testing.TB) *Chronos {
	c, err := New(Config{Store: store.Memory(), Framework: framework.Config{StandBy: true}})
	require.NoError(t, err)
	return c
}

// lead returns once c has the job a.
func lead(t testing.TB, c *Chronos) *frameworktest.Cluster {
	cluster := frameworktest.New(t, frameworktest.Config{})
	cluster.Start(framework.Config{Name: "chronos"}, c)
	j := NewJob("a", "true")
	j.Schedule = "R0//P1D"
	added := false
	c.AddJob(j, func(err error) { added = err == nil })
	cluster.Until(time.Minute, func() bool { return added })
	return cluster
}

func TestForward_LeaderAppliesAChangeOnceAndOnlyInItsTerm(t *testing.T) {
	c := newInstance(t)
	cluster := lead(t, c)
	var last forwardMessage
	send := func(term string, number uint64) {
		c.handleForwarded(forwardMessage{Sender: "s", Number: number, Term: term, Change: &change{Verb: verbSucceed, Name: "a"}},
			func(reply forwardMessage) { last = reply })
	}
	send("earlier", 1)
	for range 2 {
		send(last.Term, 2)
		send(last.Term, 2)
		cluster.Run(time.Second)
	}
	send(last.Term, 1)

	require.True(t, last.Done)
	j, _ := c.Job("a")
	require.EqualValues(t, 1, j.SuccessCount)
}

func TestForward_StandbyNeverReplaysWhatItHasSent(t *testing.T) {
	c := newInstance(t)
	var statuses []int
	for range 3 {
		c.DeleteJob("none", func(err error) { statuses = append(statuses, err.(*Error).Status) })
	}
	c.handleReply(forwardMessage{Sender: c.forward.id, Number: 1, Term: "first"})
	c.handleReply(forwardMessage{Sender: c.forward.id, Number: 1, Term: "second"})
	c.handleReply(forwardMessage{Sender: c.forward.id, Number: 2, Term: "second"})
	lead(t, c).Run(time.Second)
	require.Equal(t, []int{504, 504, 404}, statuses)
}

func TestForward_BoundsAndAnswersWhatWaits(t *testing.T) {
	c, refused := newInstance(t), 0
	for range maxForwarded + 1 {
		c.KillTasks("a", func(err error) {
			require.Equal(t, 503, err.(*Error).Status)
			refused++
		})
	}
	require.Equal(t, 1, refused)
	require.NoError(t, c.forget(true))
	require.Equal(t, maxForwarded+1, refused)
}

func FuzzForwardMessage(f *testing.F) {
	f.Add([]byte(`{"Number":1,"Change":{"Verb":"add","Spec":"e30="}}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		var m forwardMessage
		if json.Unmarshal(data, &m) != nil {
			return
		}
		c := newInstance(t)
		cluster := lead(t, c)
		m.Term = c.forward.term
		answered := false
		c.handleForwarded(m, func(forwardMessage) { answered = true })
		cluster.Until(time.Minute, func() bool { return answered })
	})
}

func TestChanges_NeedNoCallback(t *testing.T) {
	c := newInstance(t)
	change := func(name string) {
		c.AddJob(NewJob(name, "true"), nil)
		c.AddJob(NewJob("not valid", "true"), nil)
		c.RunNow(name, "", nil)
	}
	require.NotPanics(t, func() { change("standby") })
	cluster := lead(t, c)
	change("leader")
	cluster.Until(time.Minute, func() bool { return len(c.Jobs()) == 3 })

	change("interrupted")
	require.NoError(t, c.forget(true))
	change("stopped")
}
