package spec_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func TestPod_GPUShareAndLimitsSurviveTheStore(t *testing.T) {
	read, bad := strict().Pod("", []byte(`{"id":"p","containers":[{"name":"a","image":{"id":"x"},
		"resources":{"cpus":1,"mem":64,"gpuShare":true},"resourceLimits":{"cpus":"unlimited"}}]}`))
	require.Nil(t, bad, "%v", bad)
	stored, err := json.Marshal(read.Pod)
	require.NoError(t, err)
	require.Contains(t, string(stored), `"gpuShare":true`)
	require.Contains(t, string(stored), `"resourceLimits":{"cpus":"unlimited"}`)
	loaded, err := spec.LoadPod(stored)
	require.NoError(t, err)

	task := loaded.Pod.Parts()[0].Task("p.1.a", nil).Task
	require.Equal(t, resource.Units(1), task.Resources.Scalar(resource.GPUShares))
	require.Equal(t, []offer.Limit{{Name: resource.CPUs, Amount: offer.NoLimit}}, task.Limits)
}
