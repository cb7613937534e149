package frameworkcore

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

func TestSignalHashes_HoldForOneConnection(t *testing.T) {
	now := time.Unix(1, 0)
	c, err := New(now, Config{Framework: offer.Framework{Name: "jobs", Roles: []string{"*"}}, Nonce: offer.UUID{1}, SignalHashes: true})
	require.NoError(t, err)
	knowAfter := func(m message.Message) bool {
		c.Step(now, FromMaster{Conn: c.conn, Envelope: message.Envelope{Cluster: "c", Reign: 1, Message: m}}, nil)
		return c.AllKnowSignalHashes()
	}

	for conn := range uint64(2) {
		c.Step(now, Connected{Conn: conn + 1}, nil)
		require.False(t, knowAfter(&message.Subscribed{ID: "f-1"}), "an older master says nothing")
		require.True(t, knowAfter(&message.Heartbeat{SignalHashes: message.AllInstances}))
		require.False(t, knowAfter(&message.Heartbeat{SignalHashes: message.NotAllInstances}))
		require.True(t, knowAfter(&message.Heartbeat{SignalHashes: message.AllInstances}))
		require.True(t, knowAfter(&message.Heartbeat{}))
	}
}
