package cgrouptree

import (
	"context"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

func TestOOMPolicy_OneProcessIsReportedAtTheEnd(t *testing.T) {
	f, root := second(t)
	spec := sizedSpec(t, "c", nil)
	spec.Command.Environment = []offer.Variable{{Name: jobvars.OOMKill, Value: jobvars.OneProcess}}
	first := f.isolator()
	require.NoError(t, first.Prepare(ctx, spec, &isolation.Plan{}))
	restarted := f.isolator()
	require.NoError(t, restarted.Recover(ctx, []isolation.Recovered{{Spec: spec}}))

	dir := filepath.Join(root, "meros", "s.c")
	whole, err := readNumber(filepath.Join(dir, "memory.oom.group"))
	require.NoError(t, err)
	require.Zero(t, whole)
	f.put(filepath.Join(dir, "memory.events"), "oom 1\noom_kill 1\n")
	synctest.Test(t, func(t *testing.T) {
		for _, i := range []*Isolator{first, restarted} {
			running, cancel := context.WithTimeout(t.Context(), time.Minute)
			l, err := i.Watch(running, "c")
			require.Error(t, running.Err(), "it was reported while the container ran")
			cancel()
			require.NoError(t, err)
			require.Equal(t, offer.ReasonContainerLimitationMemory, l.Reason)
			require.NotEmpty(t, l.Resources, "it is all that marks a survivor that is killed later")
		}
	})
}
