package top

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
)

func TestTrim_CountsWhatItOmits(t *testing.T) {
	for _, x := range []struct{ slaves, each, kept, omitted int }{
		{maxSlaves + 5, 2, maxSlaves, 10},
		{1, maxTasksPerSlave + 7, 1, 7},
		{10, 3000, 7, 30_000 - maxTasks},
		{2 * maxSlaves, 0, 2 * maxSlaves, 0},
	} {
		var targets []*target
		for range x.slaves {
			targets = append(targets, &target{tasks: make([]selectedTask, x.each)})
		}
		kept, omitted := trim(targets)
		require.Equal(t, []int{x.kept, x.omitted}, []int{len(kept), omitted}, "%+v", x)
	}
}

func TestLink_BoundsUnansweredQueries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sent := 0
		link := NewLink(func(*message.UseQuery) { sent++ })
		for range 1000 {
			link.ask(nil)
		}
		require.Equal(t, maxBacklog/queryCost, sent)
		require.Equal(t, "is busy with other queries", (<-link.ask(nil)).Error)
		link.Deliver(&message.UseAnswer{Seq: 1})
		link.Deliver(&message.UseAnswer{Seq: 1})
		link.ask(nil)
		link.ask(nil)
		require.Equal(t, maxBacklog/queryCost+1, sent)
	})
}
