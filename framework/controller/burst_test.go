package controller

import (
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// Objects of the largest size are applied together through two instances, while the leading master
// and its instance are killed.
func TestBurst_LargestObjects(t *testing.T) {
	testenv.Integration(t)
	l := startLive(t, scriptKind(), clustertest.Config{Masters: 3, Slaves: 3})
	leader, names := l.Leader(), keys(48)
	spec := script{Command: strings.Repeat("x", 255<<10)}
	applied := make(chan struct{}, len(names))
	var callers sync.WaitGroup
	for i, name := range names {
		callers.Go(func() {
			_, err := l.of[(leader+1+i%2)%3].Apply(l.ctx, name, spec)
			assert.NoError(t, err)
			applied <- struct{}{}
		})
	}
	<-applied
	l.Kill(leader)
	callers.Wait()
	all, err := l.of[(leader+1)%3].List(l.ctx)
	require.NoError(t, err)
	require.Equal(t, len(names), len(all))
}
