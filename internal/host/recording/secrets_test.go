package recording

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
)

// Two tenants are each in the middle of an accept when a file begins.
func TestCheckpoint_HoldsNoSecretOfAPendingAccept(t *testing.T) {
	now, state := Clock()(), registry.New()
	state.Apply(registry.Entry{Commands: []registry.Command{{Key: registry.Key{1}, Op: &registry.Open{Cluster: "c", Master: "m"}}}})
	core := mastercore.New(now, mastercore.Config{Registry: state.View(), Allocator: allocator.New(allocator.Config{}), Seed: 1})
	for i, tenant := range []string{"a", "b"} {
		send := func(m message.Message) {
			core.Step(now, mastercore.Received{Conn: mastercore.ConnID(i + 1), Principal: tenant, Message: m}, nil)
		}
		send(&message.Subscribe{Nonce: offer.UUID{byte(i + 1)}, Framework: offer.Framework{Name: tenant}})
		for _, p := range core.Pending() {
			results := state.Apply(registry.Entry{Reign: state.View().Reign(), Commands: p.Commands})
			core.Step(now, mastercore.Committed{Token: p.Token, Results: results}, nil)
		}
		send(&message.Accept{Operations: []offer.Operation{offer.Launch(offer.Task{ID: offer.TaskID("pending-" + tenant),
			Command: &offer.Command{Environment: []offer.Variable{{Name: "X", Value: "hunter2"}}, SecretVariables: []string{"X"}},
			Volumes: []offer.Volume{{ContainerPath: "f", Secret: offer.Secret("hunter2")}},
			Secrets: []offer.SecretRef{{Name: "db", Variable: "Y", Ticket: "hunter2"}}})}})
	}
	dir := t.TempDir()
	r, err := Start(Config{Dir: dir}, now, core)
	require.NoError(t, err)
	r.Close("over")
	files, err := Files(dir)
	require.NoError(t, err)
	text, err := os.ReadFile(files[0])
	require.NoError(t, err)
	require.Contains(t, string(text), "pending-a")
	require.Contains(t, string(text), "pending-b")
	require.NotContains(t, string(text), "hunter2")
	play(t, files[0])

	image, err := r.images.Encode(nil, core)
	require.NoError(t, err)
	require.Contains(t, string(image), "hunter2", "the running core keeps the values")
}
