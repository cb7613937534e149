package launchercore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/core/taskcheck"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func TestValidate_RefusesWhatAWorkerIgnoresUnlessItIsStored(t *testing.T) {
	for field, edit := range map[string]func(*offer.Task){
		"WorkingDir": func(t *offer.Task) { t.WorkingDir = "/work" },
		"Rlimits":    func(t *offer.Task) { t.Rlimits = []offer.Rlimit{{Name: "nofile", Soft: 64, Hard: 64}} },
	} {
		call := core.Task{Task: offer.Task{ID: "a", Name: "f", Resources: resource.Must("cpus:1;mem:32"),
			Data: warmcall.Join("f", nil), Executor: &offer.Executor{ID: "worker", Function: warmcall.Worker}}}
		require.NoError(t, ValidateTask(&call, core.Config{}))

		edit(&call.Task)
		require.ErrorContains(t, ValidateTask(&call, core.Config{}), field+": is set in a warm call")
		require.NoError(t, validateTask(&call, "Task", configWithDefaults(core.Config{}), nil, taskcheck.Stored))
		require.NoError(t, ValidatePrepared(call.Task), "a stored call passes this at its launch")
	}
}
