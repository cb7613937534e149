package offer_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
)

func TestTask_Redacted(t *testing.T) {
	command := &offer.Command{Environment: []offer.Variable{{Name: "A", Value: "open"}, {Name: "B", Value: "hidden"}}, SecretVariables: []string{"B"}}
	volumes := []offer.Volume{{ContainerPath: "k", Secret: offer.Secret("hidden")}}
	task := &offer.Task{Command: command, Volumes: volumes, Executor: &offer.Executor{Command: command, Volumes: volumes}}
	got := task.Redacted()
	for _, text := range []string{fmt.Sprint(*got.Command, *got.Executor.Command), string(got.Volumes[0].Secret) + string(got.Executor.Volumes[0].Secret)} {
		assert.NotContains(t, text, "hidden")
	}
	assert.Equal(t, "open", got.Command.Environment[0].Value)
	assert.Equal(t, offercheck.SizeOfTask(task), offercheck.SizeOfTask(got))
	assert.Equal(t, "hiddenhidden", command.Environment[1].Value+string(volumes[0].Secret), "the original is unchanged")
	assert.True(t, got.Volumes[0].Secret.IsRedacted())
	assert.False(t, make(offer.Secret, 6).IsRedacted())
	plain := &offer.Task{Command: &offer.Command{}}
	assert.Same(t, plain, plain.Redacted())
}
