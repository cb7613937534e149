package offercheck_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
)

func TestValidateSecrets(t *testing.T) {
	task := func(refs ...offer.SecretRef) *offer.Task {
		return &offer.Task{Secrets: refs, Command: &offer.Command{Environment: []offer.Variable{{Name: "SET"}}}, Volumes: []offer.Volume{{ContainerPath: "/data"}}}
	}
	require.NoError(t, offercheck.ValidateSecrets(task(offer.SecretRef{Name: "a/b.c", Variable: "X"}, offer.SecretRef{Name: "a", Path: "/etc/k", Owner: "0:7", Mode: 0o440})))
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
		assert.ErrorContains(t, offercheck.ValidateSecrets(task(ref)), want)
	}
	assert.ErrorContains(t, offercheck.ValidateSecrets(&offer.Task{Executor: &offer.Executor{}, Secrets: make([]offer.SecretRef, 1)}), "custom executor")
	assert.ErrorContains(t, offercheck.ValidateSecrets(task(make([]offer.SecretRef, offer.MaxTaskSecrets+1)...)), "at most 64")
}

func FuzzParseOwner(f *testing.F) {
	for _, seed := range []string{"", "0", "10:20", "-1", "1:2:3", "99999999999"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if uid, gid, err := offercheck.ParseOwner(text); err == nil {
			assert.GreaterOrEqual(t, uid, 0)
			assert.Equal(t, strings.Contains(text, ":"), gid >= 0)
		}
	})
}
