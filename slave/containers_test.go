package slave

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

func TestSpecCarriesTheTasksProcessSettings(t *testing.T) {
	t.Parallel()
	r := newExecutorRig(t, nil)
	defer r.slave.stop()
	task := ofImage("t-1", "layout:/image", offer.Command{Value: "true"})
	task.WorkingDir, task.ShmSize, task.Rlimits = "/srv", 128<<20, []offer.Rlimit{{Name: "nofile", Soft: 100, Hard: 200}}
	r.send(launch(task))
	spec := take(t, "the task's start", r.specs)
	require.Equal(t, []any{task.WorkingDir, task.ShmSize, task.Rlimits}, []any{spec.WorkingDir, spec.ShmSize, spec.Rlimits})
}
