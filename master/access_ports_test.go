package master

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// The fixture was written by encodePolicy when admission rules first had service_ports.
func TestPolicy_StoredServicePortsOpen(t *testing.T) {
	stored, err := os.ReadFile("testdata/policy-service-ports.gz")
	require.NoError(t, err)
	p, err := decodePolicy(stored)
	require.NoError(t, err)
	require.Len(t, p.Admission, 3)
	require.Equal(t, []string{"443", "10080-10089"}, p.Admission[0].ServicePorts)
	require.Equal(t, []string{}, p.Admission[1].ServicePorts, "allows none")
	require.Nil(t, p.Admission[2].ServicePorts, "allows apps any")
}
