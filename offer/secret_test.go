package offer_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

func TestValidateSecrets(t *testing.T) {
	task := func(refs ...offer.SecretRef) *offer.Task {
		return &offer.Task{Secrets: refs, Command: &offer.Command{Environment: []offer.Variable{{Name: "SET"}}}, Volumes: []offer.Volume{{ContainerPath: "/data"}}}
	}
	require.NoError(t, offer.ValidateSecrets(task(offer.SecretRef{Name: "a/b.c", Variable: "X"}, offer.SecretRef{Name: "a", Path: "/etc/k", Owner: "0:7", Mode: 0o440})))
	for want, ref := range map[string]offer.SecretRef{
		`secret "": is not a valid name`:       {Variable: "X"},
		`secret "a/../b": is not a valid name`: {Name: "a/../b", Variable: "X"},
		`secret "/a": is not a valid name`:     {Name: "/a", Variable: "X"},
		`secret "a b": is not a valid name`:    {Name: "a b", Variable: "X"},
		"exactly one must be set":              {Name: "a"},
		`variable "A=B": is not valid`:         {Name: "a", Variable: "A=B"},
		`variable "SET": is set twice`:         {Name: "a", Variable: "SET"},
		"has an owner or a mode":               {Name: "a", Variable: "X", Mode: 0o400},
		`path "/data/k": overlaps`:             {Name: "a", Path: "/data/k"},
		`path "/proc/k": is /proc`:             {Name: "a", Path: "/proc/k"},
		`owner "www": is not valid`:            {Name: "a", Path: "k", Owner: "www"},
		`owner "1:": is not valid`:             {Name: "a", Path: "k", Owner: "1:"},
		"mode 04755: is not valid":             {Name: "a", Path: "k", Mode: 0o4755},
	} {
		assert.ErrorContains(t, offer.ValidateSecrets(task(ref)), want)
	}
	assert.ErrorContains(t, offer.ValidateSecrets(&offer.Task{Executor: &offer.Executor{}, Secrets: make([]offer.SecretRef, 1)}), "custom executor")
	assert.ErrorContains(t, offer.ValidateSecrets(task(make([]offer.SecretRef, offer.MaxTaskSecrets+1)...)), "at most 64")
}

func TestTask_Redacted(t *testing.T) {
	command := &offer.Command{Environment: []offer.Variable{{Name: "A", Value: "open"}, {Name: "B", Value: "hidden"}}, SecretVariables: []string{"B"}}
	volumes := []offer.Volume{{ContainerPath: "k", Secret: offer.Secret("hidden")}}
	task := &offer.Task{Command: command, Volumes: volumes, Executor: &offer.Executor{Command: command, Volumes: volumes}}
	got := task.Redacted()
	for _, text := range []string{fmt.Sprint(*got.Command, *got.Executor.Command), string(got.Volumes[0].Secret) + string(got.Executor.Volumes[0].Secret)} {
		assert.NotContains(t, text, "hidden")
	}
	assert.Equal(t, "open", got.Command.Environment[0].Value)
	assert.Equal(t, offer.SizeOfTask(task), offer.SizeOfTask(got))
	assert.Equal(t, "hiddenhidden", command.Environment[1].Value+string(volumes[0].Secret), "the original is unchanged")
	assert.True(t, got.Volumes[0].Secret.IsRedacted())
	assert.False(t, make(offer.Secret, 6).IsRedacted())
	plain := &offer.Task{Command: &offer.Command{}}
	assert.Same(t, plain, plain.Redacted())
}

func FuzzParseOwner(f *testing.F) {
	for _, seed := range []string{"", "0", "10:20", "-1", "1:2:3", "99999999999"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if uid, gid, err := offer.ParseOwner(text); err == nil {
			assert.GreaterOrEqual(t, uid, 0)
			assert.Equal(t, strings.Contains(text, ":"), gid >= 0)
		}
	})
}
