package founding

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// A replica that counts as moved takes over a slave's directory from another machine.
func TestHasFormerHost_TLSHostsAreNoMove(t *testing.T) {
	c := Settings{Address: "r2.example.com.:5050", TLSHosts: []string{"Cluster.example.com.", "2001:db8:0::1", "r2.example.com"}}
	assert.False(t, c.hasFormerHost([]string{"r2.example.com"}))
	assert.False(t, c.hasFormerHost([]string{"cluster.example.com", "r2.example.com", "2001:db8::1"}))
	assert.True(t, c.hasFormerHost([]string{"cluster.example.com", "r2.example.com", "old.example.com"}))
}
