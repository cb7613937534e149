package work

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

func TestRunFlags_ImageNeedsNoCommand(t *testing.T) {
	f := &runFlags{cpus: "1", mem: "64", disk: "0", output: 110, image: "registry.example.org/app:v1"}
	task, err := f.task(nil)
	require.NoError(t, err)
	require.Equal(t, &offer.Image{Reference: "registry.example.org/app:v1"}, task.Image)
	require.Equal(t, &offer.Command{}, task.Command)
	require.Equal(t, "registry.example.org/app:v1", task.Name)
	task, err = f.task([]string{"ls", "-l"})
	require.NoError(t, err)
	require.Equal(t, &offer.Command{Value: "ls", Arguments: []string{"ls", "-l"}}, task.Command)
}
