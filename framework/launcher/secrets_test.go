package launcher

import (
	"encoding/base64"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func TestPrepare_KeepsInlineSecretsFromTheStore(t *testing.T) {
	const value = "hunter2hunter2!"
	task := Task{Task: offer.Task{ID: "a", Resources: resource.Must("cpus:1"),
		Command: &offer.Command{Value: "true", Environment: []offer.Variable{{Name: "A", Value: value}}, SecretVariables: []string{"A"}},
		Volumes: []offer.Volume{{ContainerPath: "k", Secret: offer.Secret(value)}},
		Secrets: []offer.SecretRef{{Name: "db", Path: "db", Mode: 0o440}}}}
	for _, s := range []spec{{Task: &task}, {Group: &Group{ID: "g", Tasks: []Task{task}}}} {
		var c call
		require.NoError(t, c.prepare([]spec{s}, core.Config{}, new(encoder)))
		it := &c.items[0]
		assert.NotContains(t, string(it.raw), value)
		assert.NotContains(t, string(it.raw), base64.StdEncoding.EncodeToString([]byte(value)))
		stored, err := decodeSpec(it.raw)
		require.NoError(t, err)
		assert.True(t, stored.member(0).Task.Volumes[0].Secret.IsRedacted())
		assert.Equal(t, task.Task.Secrets, stored.member(0).Task.Secrets)
		relayed, err := decodeSpec(it.whole())
		require.NoError(t, err)
		for _, whole := range []spec{relayed, it.spec} {
			assert.Equal(t, value, string(whole.member(0).Task.Volumes[0].Secret))
		}
	}
}
