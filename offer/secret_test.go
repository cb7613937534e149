package offer

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestValidateSecrets(t *testing.T) {
	task := func(refs ...SecretRef) *Task {
		return &Task{Secrets: refs, Command: &Command{Environment: []Variable{{Name: "SET"}}}, Volumes: []Volume{{ContainerPath: "/data"}}}
	}
	require.NoError(t, ValidateSecrets(task(SecretRef{Name: "a/b.c", Variable: "X"}, SecretRef{Name: "a", Path: "/etc/k", Owner: "0:7", Mode: 0o440})))
	for want, ref := range map[string]SecretRef{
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
		assert.ErrorContains(t, ValidateSecrets(task(ref)), want)
	}
	assert.ErrorContains(t, ValidateSecrets(&Task{Executor: &Executor{}, Secrets: make([]SecretRef, 1)}), "custom executor")
	assert.ErrorContains(t, ValidateSecrets(task(make([]SecretRef, MaxTaskSecrets+1)...)), "at most 64")
}

func TestTask_Redacted(t *testing.T) {
	command := &Command{Environment: []Variable{{Name: "A", Value: "open"}, {Name: "B", Value: "hidden"}}, SecretVariables: []string{"B"}}
	volumes := []Volume{{ContainerPath: "k", Secret: Secret("hidden")}}
	task := &Task{Command: command, Volumes: volumes, Executor: &Executor{Command: command, Volumes: volumes}}
	got := task.Redacted()
	for _, text := range []string{fmt.Sprint(*got.Command, *got.Executor.Command), string(got.Volumes[0].Secret) + string(got.Executor.Volumes[0].Secret)} {
		assert.NotContains(t, text, "hidden")
	}
	assert.Equal(t, "open", got.Command.Environment[0].Value)
	assert.Equal(t, SizeOfTask(task), SizeOfTask(got))
	assert.Equal(t, "hiddenhidden", command.Environment[1].Value+string(volumes[0].Secret), "the original is unchanged")
	assert.True(t, got.Volumes[0].Secret.IsRedacted())
	assert.False(t, make(Secret, 6).IsRedacted())
	plain := &Task{Command: &Command{}}
	assert.Same(t, plain, plain.Redacted())
}

func FuzzParseOwner(f *testing.F) {
	for _, seed := range []string{"", "0", "10:20", "-1", "1:2:3", "99999999999"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if uid, gid, err := ParseOwner(text); err == nil {
			assert.GreaterOrEqual(t, uid, 0)
			assert.Equal(t, strings.Contains(text, ":"), gid >= 0)
		}
	})
}
