package master_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer/keyvalue"
)

func TestProblems_FullStore(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newSecured(t, servicePolicy(), master.Config{MaxStore: 2 << 20, MaxStores: 3 << 20})
		alice, bob, seq := s.subscribed("alice", "a"), s.subscribed("bob", "b"), uint64(0)
		write := func(p *peer, keys, bytes int) {
			for i := range keys {
				seq++
				p.send(&message.CommitStore{Seq: seq, Last: true, Commits: [][]keyvalue.Change{{{Key: fmt.Sprint(i), Value: make([]byte, bytes)}}}})
				require.NotZero(t, next[*message.StoreAnswer](p).Outcomes[0].Revision)
			}
			time.Sleep(time.Second) // views are this fresh
		}
		problems := func(who string) string {
			status, body := s.ask(who, "GET /problems", "")
			require.Equal(t, 200, status, body)
			return body
		}
		write(bob, 12, 64<<10)
		require.NotContains(t, problems("admin"), "-full")
		write(bob, 13, 64<<10)
		require.Contains(t, problems("bob"), "(b) uses 0.8 of the 1.0 MiB", "his cap counts")
		require.NotContains(t, problems("alice"), "-full")
		write(alice, 26, 64<<10)
		require.Contains(t, problems("alice"), "(a) uses 1.6 of the 2.0 MiB")
		require.Contains(t, problems("admin"), "stores-full")
		write(alice, 1, 1)
		write(bob, 1, 1)
		require.NotContains(t, problems("admin"), "-full")
	})
}
