package store_test

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer"
)

// counter counts up in a store, once a second, and never in a goroutine: it runs in a simulated cluster as in a real one.
type counter struct {
	store    store.Store
	answered int // the highest number that is durable for all it knows
	found    int // at its beginning
	began    bool
	failed   error
}

func (c *counter) Subscribed(_ context.Context, s *framework.Session) error {
	store.Bind(c.store, s)
	if c.began {
		return nil
	}
	c.began = true
	c.store.List("count", func(entries []store.Entry, err error) {
		if c.failed = err; err != nil {
			return
		}
		revision := uint64(0)
		if len(entries) > 0 {
			c.found, _ = strconv.Atoi(string(entries[0].Value))
			revision = entries[0].Revision
		}
		c.answered = c.found
		c.count(s, c.found+1, revision)
	})
	return nil
}

func (c *counter) count(s *framework.Session, n int, had uint64) {
	c.store.Commit([]store.Change{{Key: "count", Value: []byte(strconv.Itoa(n)), If: store.At(had)}}, func(revision uint64, err error) {
		if c.failed = err; err != nil {
			return
		}
		c.answered = n
		s.After(time.Second, func(context.Context, *framework.Session) error {
			c.count(s, n+1, revision)
			return nil
		})
	})
}

func (c *counter) Offers(_ context.Context, s *framework.Session, offers []offer.Offer) error {
	return s.Decline(framework.IDs(offers))
}

func (c *counter) Status(context.Context, *framework.Session, offer.Status) error { return nil }

// TestInASimulatedCluster restarts a scheduler in the middle of trouble: what was answered is there, with each kind of store that can be used there.
func TestInASimulatedCluster(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name string
		open func() func() store.Store
	}{
		{"in the masters' log", func() func() store.Store { return store.InCluster }},
		{"in memory", func() func() store.Store {
			s := store.Memory()
			return func() store.Store { return s }
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			for seed := range uint64(3) {
				c := frameworktest.New(t, frameworktest.Config{Seed: seed + 1, Slaves: 1})
				open := test.open()
				first := &counter{store: open()}
				f := c.Start(framework.Config{Name: "counter", FailoverTimeout: 24 * time.Hour}, first)
				c.Trouble(2 * time.Minute)
				c.Run(time.Minute)
				c.Until(time.Hour, func() bool { return first.answered > 20 })
				answered := first.answered
				second := &counter{store: open()}
				f.Restart(second)
				c.KillLeader(10 * time.Second)
				c.Until(time.Hour, func() bool { return second.answered > answered+20 })
				require.NoError(t, first.failed)
				require.NoError(t, second.failed)
				require.GreaterOrEqual(t, second.found, answered)
				require.LessOrEqual(t, second.found, answered+1, "at most one was on its way")
			}
		})
	}
}
