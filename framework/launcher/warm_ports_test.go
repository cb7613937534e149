package launcher_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/offer/resource"
)

func TestWarmCall_RunsWithPortsAndIsWarnedOfThoseThatItCannotLearn(t *testing.T) {
	t.Parallel()
	idle := task.Func("idle", func(context.Context, int) (int, error) { return 0, nil }).With(task.Options{Warm: true})
	var log strings.Builder
	l, err := launcher.New(launcher.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	require.NoError(t, err)
	c := frameworktest.New(t, frameworktest.Config{Faults: frameworktest.Calm,
		SlaveGroups: []frameworktest.SlaveGroup{{Resources: resource.Must("cpus:4;mem:4096;ports:[31000-32000]")}}})
	f := c.Start(framework.Config{Name: "calls"}, l)
	c.Until(time.Minute, func() bool { return l.Session() != nil })

	run := func(id string, edit func(*launcher.Task)) {
		call, err := idle.Task(id, 0)
		require.NoError(t, err)
		edit(&call)
		before := len(f.Processes())
		require.NoError(t, l.Submit(call))
		c.Until(time.Minute, func() bool { return len(f.Processes()) > before })
	}

	run("named", func(t *launcher.Task) { t.Task.Resources = resource.Must("cpus:1;mem:32;ports:[31500-31500]") })
	require.NotContains(t, log.String(), "its worker ignores")

	run("counted", func(t *launcher.Task) { t.Ports = 1 })
	require.Contains(t, log.String(), "field=Ports task=counted")
}
