package transport

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
)

// The master that is watched may hang, too. Whoever is connected to the leader asks the others when it is silent, and leaves it if another leads.
func TestASilentLeaderIsLeftWhenAnotherLeads(t *testing.T) {
	withMasters(t, func(t *testing.T, masters []*fakeMaster, d *AddressDetector) {
		leader := masters[0]
		tellAll(masters, leader.addr)
		detect(t, d, election.Peer{})
		time.Sleep(time.Minute)
		watched := slices.IndexFunc(masters, (*fakeMaster).watched)
		require.NotZero(t, watched, "the leader is watched")
		asked := func() int { return masters[0].asked() + masters[1].asked() + masters[2].asked() }

		nc, err := Dialer{Network: leader.network}.Dial(t.Context(), leader.addr, Node)
		require.NoError(t, err)
		conn := NewConn(nc, ConnConfig{})
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			for err := error(nil); err == nil; _, err = conn.Receive(nil) {
			}
		}()
		defer func() { _ = conn.Close(); <-ended }()
		successor := func() (election.Peer, time.Duration, error) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			began := time.Now()
			p, err := Successor(ctx, d, peer(leader.addr), conn)
			return p, time.Since(began), err
		}

		before := asked()
		time.AfterFunc(time.Second, func() { leader.tell(leader.addr) }) // the welcome
		pings := time.NewTicker(15 * time.Second)
		stopped := make(chan struct{})
		go func() {
			for {
				select {
				case <-pings.C:
					leader.tell(leader.addr)
				case <-stopped:
					return
				}
			}
		}()
		_, _, err = successor()
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Equal(t, before, asked(), "nobody is asked about a leader that is heard")
		close(stopped)

		_, _, err = successor()
		require.ErrorIs(t, err, context.DeadlineExceeded, "a silent leader is left while the others say that it leads")
		require.Less(t, asked()-before, 400)

		conn.ExpectWithin(15 * time.Second)
		leader.hang(true)
		masters[watched].hang(true)
		next := masters[3-watched]
		next.tell(next.addr)
		found, took, err := successor()
		require.NoError(t, err)
		require.Equal(t, peer(next.addr), found)
		require.Less(t, took, 12*time.Second, "the new leader waits 15 s")
	})
}
