package master_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

func TestKinds_NeedAReservedName(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		policy := servicePolicy()
		policy.Names = []access.Reservation{{Principals: []string{"bob"}, Frameworks: []string{"cache"}}}
		s := newSecured(t, policy, master.Config{})
		kind := func(name string) offer.Framework {
			return offer.Framework{Name: name, User: "bob", Roles: []string{"team-bob"}, Labels: []resource.Label{{Key: frameworknames.KindLabel, Value: "v1"}}}
		}
		s.dial("bob").subscribe(kind("cache"))
		fresh, plain := s.dial("bob"), s.subscribed("bob", "queue")
		fresh.send(&message.Subscribe{Framework: kind("queue")})
		plain.send(&message.UpdateFramework{Framework: kind("queue")})
		for _, p := range []*peer{fresh, plain} {
			require.Contains(t, next[*message.Error](p).Message, "do not give it this kind")
		}
	})
}

func TestListSlaves_NeedsViewCluster(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		policy := servicePolicy()
		policy.Rules[5] = access.Rule{Principals: []string{"bob"}, Actions: []access.Action{access.Subscribe, access.RunAs},
			Roles: []string{"team-bob"}, Users: []string{"bob"}}
		s := newSecured(t, policy, master.Config{})
		_, slave := s.slave()
		list := func(who string) *message.SlaveList {
			p := s.subscribed(who, who)
			p.send(&message.ListSlaves{})
			return next[*message.SlaveList](p)
		}
		require.Equal(t, slave, list("alice").Slaves[0].ID)
		require.Equal(t, &message.SlaveList{Refused: `"bob" is not allowed cluster.view on the cluster`}, list("bob"))
	})
}

func TestListVolumes_IsIncompleteWithoutTheRole(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newSecured(t, servicePolicy(), master.Config{})
		_, slave := s.slave()
		p := s.subscribed("bob", "bob")
		complete := func(role string) []offer.SlaveID {
			p.send(&message.ListVolumes{VolumeQuery: offer.VolumeQuery{Roles: []string{role}, Slaves: []offer.SlaveID{slave}}})
			return next[*message.VolumePage](p).Complete
		}
		require.Equal(t, []offer.SlaveID{slave}, complete("team-bob"))
		require.Empty(t, complete("team-alice"))
	})
}
