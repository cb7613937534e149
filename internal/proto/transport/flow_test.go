package transport

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

var mebibyte = make([]byte, 1<<20)

func bulk(n int) message.Envelope {
	return message.Envelope{Message: &message.Relay{Instance: uint64(n), Data: mebibyte}}
}

func TestFlow_ASlowPeerSlowsItsSenderAndGetsAllInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := memEnds(t)
		x, y := NewConn(a, ConnConfig{MaxQueueBytes: CongestedBytes + MaxFrame}), NewConn(b, ConnConfig{})
		defer x.Close()
		defer y.Close()
		const messages = 30
		go func() {
			for i := range messages {
				x.AwaitRoom(t.Context())
				assert.NoError(t, x.Send(bulk(i)))
			}
		}()
		for i := range messages {
			time.Sleep(10 * time.Second)
			got, _ := receiveN(t, y, 1)
			require.EqualValues(t, i, got[0].Message.(*message.Relay).Instance)
		}
	})
}

func TestFlow_OnlyACongestedConnectionSheds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := memEnds(t)
		x, y := NewConn(a, ConnConfig{Shed: ShedBestEffort}), NewConn(b, ConnConfig{})
		defer x.Close()
		defer y.Close()
		var burst []message.Envelope
		for i := range 100 {
			burst = append(burst, bulk(i))
		}
		require.NoError(t, x.Send(append(burst, ack(1))...))
		const kept = CongestedBytes >> 20
		got, _ := receiveN(t, y, kept+1)
		require.Equal(t, ack(1), got[kept])
		require.False(t, x.Congested())
	})
}

func TestFlow_LaunchesNeitherFillNorWidenTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := memEnds(t)
		x, y := NewConn(a, ConnConfig{MaxQueueBytes: 2 << 20}), NewConn(b, ConnConfig{})
		defer x.Close()
		defer y.Close()
		for range 12 {
			require.NoError(t, x.Send(message.Envelope{Message: &message.ExecutorLaunch{Tasks: []offer.Task{{Data: mebibyte}}}}))
		}
		receiveN(t, y, 3)
		require.NoError(t, x.Send(bulk(0)))
		require.ErrorIs(t, x.Send(bulk(1)), ErrSlowConsumer)
	})
}

func TestFlow_ADeadPeerReleasesItsSender(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := memEnds(t)
		defer b.Close()
		x := NewConn(a, ConnConfig{})
		for !x.Congested() {
			require.NoError(t, x.Send(bulk(0)))
		}
		x.AwaitRoom(t.Context())
		require.ErrorIs(t, x.Err(), ErrSlowConsumer)
	})
}
