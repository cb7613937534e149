package pki_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer/access/pki"
)

func TestOpen_SoleMasterMovesWithinPermittedHosts(t *testing.T) {
	dir := t.TempDir()
	_, err := pki.Init(pki.InitConfig{Dir: dir, Address: "127.0.0.1:1", PermittedHosts: []string{"127.0.0.0/24"}})
	require.NoError(t, err)
	open := func(address string) error {
		_, err := pki.Open(t.Context(), pki.Config{Dir: dir, Address: address})
		return err
	}
	require.ErrorContains(t, open("127.0.1.1:1"), "certify the master's new address")
	require.NoError(t, open("127.0.0.2:1"))
	require.NoError(t, open("127.0.0.1:1"))
}
