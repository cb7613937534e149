package master

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/offer/access/pki"
)

// A slave that knows of no policy would use the open rules while the masters are away.
func TestSlaveRegistered_AnnouncesTheInitialPolicyBeforeItIsStored(t *testing.T) {
	dir := t.TempDir()
	_, err := pki.Init(pki.InitConfig{Dir: dir, Address: "m1:5050"})
	require.NoError(t, err)
	own, err := pki.Open(t.Context(), pki.Config{Dir: dir})
	require.NoError(t, err)
	m, err := New(Config{Election: election.Standalone(), Listen: "m1:5050",
		Network: memtransport.New(), TLS: own.TLS(), TLSDomain: ca.Domain})
	require.NoError(t, err)

	answer := m.withMasters(nil, &message.SlaveRegistered{}).(*message.SlaveRegistered)
	require.True(t, answer.PolicyEnforced)
}
