package meros

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/slave"
)

func TestAdvertiseSlave(t *testing.T) {
	for listen, want := range map[string]string{
		":5051":          "localhost:5051",
		"0.0.0.0:5051":   "localhost:5051",
		"[::]:5051":      "localhost:5051",
		"127.0.0.2:5051": "",
		"none":           "",
	} {
		n, err := New(Config{Listen: ":5050", Advertise: "localhost:5050", Insecure: true, Slave: slave.Config{Listen: listen}})
		require.NoError(t, err)
		cfg := n.cfg.slave("dir", n.Addr())
		require.NoError(t, n.advertiseSlave(t.Context(), &cfg))
		require.Equal(t, want, cfg.Advertise, listen)
	}
}
