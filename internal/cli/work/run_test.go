package work

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

func TestHealthOf(t *testing.T) {
	require.Equal(t, "healthy", healthOf(client.Task{Healthy: new(true)}))
}

func TestRunFlags_Pull(t *testing.T) {
	task, err := (&runFlags{cpus: "1", mem: "64", disk: "0", output: 10, image: "registry.example.org/app:v1", pull: "Never"}).task(nil)
	require.NoError(t, err)
	require.Equal(t, offer.PullNever, task.Image.Pull)
}
