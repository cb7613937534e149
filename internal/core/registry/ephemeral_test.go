package registry

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

func TestEphemeral_NeedsItsLevelAndIsDoubtedAfterARestore(t *testing.T) {
	slave := offer.Slave{ID: "s-1", Hostname: "h", Ephemeral: true}
	for _, level := range []uint32{EphemeralLevel - 1, EphemeralLevel} {
		s, stored := New(), level == EphemeralLevel
		s.apply(&Open{Cluster: "c", Master: "m", Level: level})
		record := func() *SlaveRecord {
			r, _ := s.slaves.Get(1)
			return r
		}
		lose := &MarkUnreachable{ID: slave.ID, Disposable: true}
		for _, op := range []Op{&AdmitSlave{Slave: slave}, &UpdateSlave{Slave: slave}, lose, &MarkReachable{Slave: slave}, lose} {
			require.Nil(t, s.apply(op).Err)
			require.Equal(t, stored, record().Slave.Ephemeral, "%T", op)
			require.Equal(t, stored && op == lose, record().Disposable, "%T", op)
		}
		require.NoError(t, s.Restore(Restoration{}))
		require.False(t, record().Disposable)
	}
}
