package work

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master/client"
)

func TestShownResources_HaveGPUSharesOnlyIfOffered(t *testing.T) {
	whole := client.Slave{Resources: client.Amounts{"gpus": 2.0}}
	shared := client.Slave{Resources: client.Amounts{"gpu_shares": 4.0}}
	require.Equal(t, []string{"cpus", "mem", "disk", "gpus"}, shownResources(whole))
	require.Equal(t, []string{"cpus", "mem", "disk", "gpus", "gpu_shares"}, shownResources(whole, shared))
}
