package framework_test

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/offer"
)

func TestAStatusThatIsKeptIsAcknowledgedWhenTheProgramSaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		n := memtransport.New()
		m := startMaster(t, ctx, n, "m:1", 1)
		kept := make(chan offer.Status, 3)
		s, err := framework.New(framework.Config{Name: "f", Masters: []string{"m:1"}, Network: n}, framework.Funcs{
			OnStatus: func(_ context.Context, s *framework.Session, st offer.Status) error {
				if st.TaskID == "fast" { // another goroutine may be done with it before this one has returned
					done := make(chan error)
					go func() { done <- s.Acknowledge(st) }()
					require.NoError(t, <-done)
					return framework.ErrHeld
				}
				kept <- st
				return framework.ErrHeld
			}})
		require.NoError(t, err)
		ended := make(chan error)
		go func() { ended <- s.Run(ctx) }()
		<-s.Ready()
		for i, id := range []offer.TaskID{"a", "fast", "b"} {
			m.send(&message.Update{Status: &offer.Status{TaskID: id, SlaveID: "s-1", State: offer.Running, UUID: offer.UUID{byte(i + 1)}}})
		}
		a, b := <-kept, <-kept
		synctest.Wait()
		acked := func() (ids []offer.TaskID) {
			for _, x := range told[*message.Acknowledge](m) {
				ids = append(ids, x.Task)
			}
			return ids
		}
		require.Equal(t, []offer.TaskID{"fast"}, acked(), "the handler is free for others meanwhile")
		require.NoError(t, s.Acknowledge(b))
		require.NoError(t, s.Acknowledge(b))
		require.NoError(t, s.Acknowledge(a))
		synctest.Wait()
		require.Equal(t, []offer.TaskID{"fast", "b", "a"}, acked())
		cancel()
		require.NoError(t, <-ended)
		m.kill()
	})
}
