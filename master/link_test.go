package master

import (
	"net"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/offer"
)

func TestLink_ParallelCallsWaitForABusyMaster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		l := newFrameworkLink(near)
		defer l.Close()
		c := transport.NewConn(far, transport.ConnConfig{})
		defer c.Close()
		const calls = 80
		call := message.Envelope{Message: &message.ToExecutor{Data: make([]byte, message.MaxDataBytes)}}
		results := make(chan error, calls)
		for range calls {
			go func() { results <- l.Send(call) }()
		}
		synctest.Wait()
		for range calls {
			envs, err := c.Receive(nil)
			require.NoError(t, err)
			l.took(len(envs))
			require.NoError(t, <-results)
		}
	})
}

func TestALinkDoesNotWaitForWhatWasTooLargeToSend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		l := newFrameworkLink(near)
		l.served.Go(func() {
			c := transport.NewConn(far, transport.ConnConfig{})
			defer c.Close()
			for {
				envs, err := c.Receive(nil)
				if err != nil {
					return
				}
				l.took(len(envs))
			}
		})
		large := message.Envelope{Message: &message.ToExecutor{Data: make([]byte, transport.MaxFrame)}}
		small := message.Envelope{Message: &message.Revive{}}
		var refused *offer.Refusal
		require.ErrorAs(t, l.Send(large, small, large), &refused)
		require.Equal(t, offer.ReasonTooLarge, refused.Reason)
		require.NoError(t, l.Send(small)) // has been taken, or the bubble would be stuck
		require.NoError(t, l.Close())
	})
}
