package launcher

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/launcher/job"
)

func TestTaskOf_RefusesWhatNoProcessCanBeGiven(t *testing.T) {
	for want, spec := range map[string]job.Spec{
		`env "A=B": is not the name`:        {Command: "true", Env: map[string]string{"A=B": "x"}},
		`env "": is not the name`:           {Command: "true", Env: map[string]string{"": "x"}},
		`env "A\x00": is not the name`:      {Command: "true", Env: map[string]string{"A\x00": "x"}},
		`env "A": its value has a NUL byte`: {Command: "true", Env: map[string]string{"A": "x\x00y"}},
		`command "a\x00": has a NUL byte`:   {Command: "a\x00"},
	} {
		_, err := taskOf(&spec)
		require.ErrorContains(t, err, want)
	}
	_, err := taskOf(&job.Spec{Command: "true", Env: map[string]string{"BASH_FUNC_f%%": "() { a=1\n}", "a.b c": ""}})
	require.NoError(t, err)
}

func TestValidateJob_LeavesTheReasonToItsCaller(t *testing.T) {
	task, err := taskOf(&job.Spec{ID: "x", Command: "true", Retries: new(-5)})
	require.NoError(t, err)
	a := &api{l: &Launcher{}}
	a.l.placement.Store(new(core.Config))
	err = a.validateJob(&task)
	require.ErrorContains(t, err, "retries -5: must")
	require.NotContains(t, err.Error(), "REASON_")
}
