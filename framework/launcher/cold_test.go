package launcher_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// Each new leader finds the inputs cold, on masters whose reads are slow, are refused or fail. Every
// attempt gets its own input.
func TestDurable_ColdInputsUnderFaults(t *testing.T) {
	seeds := uint64(1)
	if testenv.Thorough(t) {
		seeds = 20
	}
	for seed := range seeds {
		const jobs = 24
		x := newFleet(t, 2, launcher.Config{}, frameworktest.Config{Seed: seed + 1, Slaves: 1,
			Faults: frameworktest.FailingDisks | frameworktest.LeaderDies | frameworktest.BrokenConnections})
		inputOf := func(id string) string { return strings.Repeat(id+",", 200) }
		var tasks []launcher.Task
		for i := range jobs {
			task := timedJob(fmt.Sprint("job-", i), "2s")
			task.Task.Data = []byte(inputOf(task.Task.Name))
			task.Limit = &launcher.Limit{Key: "k", Running: 2}
			tasks = append(tasks, task)
		}
		answered := func(r launcher.Request) {
			done := false
			x.l[0].Send(r, func(_ launcher.Result, err error) {
				require.NoError(t, err)
				done = true
			})
			x.Until(time.Hour, func() bool { return done })
		}
		answered(launcher.Request{Tasks: tasks})
		ran := map[string]bool{}
		for i := range jobs {
			answered(launcher.Request{Wait: fmt.Sprint("job-", i)})
			if i%4 == 0 {
				x.restart(i / 4 % 2)
			}
		}
		for _, f := range x.f {
			for _, p := range f.Processes() {
				require.Equal(t, inputOf(p.Task.Name), string(p.Task.Data))
				ran[p.Task.Name] = true
			}
		}
		require.Len(t, ran, jobs)
	}
}
