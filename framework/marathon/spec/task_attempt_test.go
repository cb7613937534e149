package spec_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestComplete_LaterAttemptKeepsThePodsVolumes(t *testing.T) {
	p, err := strict().Pod("", []byte(`{"id":"p","role":"db","secrets":{"key":{"source":"tls/key"}},
		"volumes":[{"name":"data","persistent":{"size":10}},{"name":"run"},{"name":"key","secret":"key"}],
		"containers":[{"name":"a","image":{"id":"x"},"volumeMounts":[{"name":"data","mountPath":"data","readOnly":true},
			{"name":"run","mountPath":"run"},{"name":"key","mountPath":"key.pem"}]}]}`))
	require.Nil(t, err, "%v", err)
	part := p.Pod.Parts()[0]
	first := part.Task("p.1.a", nil).Task
	second := first
	second.ID += ".2"
	part.Complete(&second, "h", nil, map[string][]byte{"key": []byte("secret")}, "")

	require.Equal(t, "p.1.a.0", second.Volumes[0].Persistent)
	require.NotEmpty(t, second.Volumes[1].Shared)
	require.Equal(t, first.Volumes[1].Shared, second.Volumes[1].Shared)
	require.Equal(t, "secret", string(second.Volumes[2].Secret))
	require.NotEqual(t, "secret", string(first.Volumes[2].Secret), "the launcher's copy stays without it")
}
