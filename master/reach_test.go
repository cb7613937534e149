package master_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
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

// A slave that is told of no policy serves logs openly during an outage.
func TestSlaveRegistered_SaysWhetherAccessIsEnforced(t *testing.T) {
	custom, err := access.Compile(tenantsPolicy())
	require.NoError(t, err)
	for name, tc := range map[string]struct {
		policy   *access.Policy
		cfg      master.Config
		enforced bool
	}{
		"Open":       {},
		"Policy":     {policy: tenantsPolicy(), enforced: true},
		"Authorizer": {cfg: master.Config{Authorizer: custom}, enforced: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				slave := newSecured(t, tc.policy, tc.cfg).dial("slave")
				slave.send(&message.SlaveRegister{Nonce: offer.UUID{1}, Slave: offer.Slave{Hostname: "host", Resources: resource.Must("cpus:1")}})
				answer := next[*message.SlaveRegistered](slave)
				require.True(t, answer.PolicyKnown)
				require.Equal(t, tc.enforced, answer.PolicyEnforced)
			})
		})
	}
}
