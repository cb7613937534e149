//go:build integration

package exits

import (
	"fmt"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestTenantAdd_ManyAtOnce(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		var commands sync.WaitGroup
		for n := range 10 {
			commands.Go(func() {
				out, err := c.try("", fmt.Sprint("tenant add team", n))
				assert.NoError(t, err, out)
			})
		}
		commands.Wait()

		tenants := c.run("tenant list")
		for n := range 10 {
			require.Contains(t, tenants, fmt.Sprint("team", n))
		}
	})
}
