package master_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer"
)

func TestReach_WhichReportsCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSecured(t, tenantsPolicy(), master.Config{})
		slave, id := s.slave()
		report := func(who string, id offer.SlaveID) int {
			s.dial(who).send(&message.Watch{Slave: id})
			synctest.Wait()
			return s.m.SlavesReached()
		}
		require.Equal(t, 1, report("slave", id), "it is registered too")
		_ = slave.c.Close()
		time.Sleep(3 * time.Second)
		require.Zero(t, s.m.SlavesReached(), "the report has expired")
		require.Zero(t, report("alice", id))
		require.Zero(t, report("slave", "unknown"))
		require.Equal(t, 1, report("slave", id))
		require.Equal(t, 1, report("slave", id))
	})
}
