package clustertest

import (
	"context"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/meros-project/meros/internal/base/procgroup"
	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/isolation"
)

// reaperName is the whole command line of the copy of the test binary that is a reaper.
const reaperName = "meros-clustertest-reaper"

// The copy must not reach TestMain, which may do anything before it calls slave.Supervise.
func init() {
	if len(os.Args) == 1 && os.Args[0] == reaperName {
		reap(os.Stdin)
		os.Exit(0)
	}
}

// reap reads the first processes of tasks until the test closes the pipe or dies, and then kills them.
// Their supervisors kill the rest, and exit. An ID has a start time, so a reused PID is safe.
func reap(pipe io.Reader) {
	var tasks []proctree.ID
	for ids := json.NewDecoder(pipe); ; {
		var id proctree.ID
		if ids.Decode(&id) != nil {
			break
		}
		tasks = append(tasks, id)
	}

	for _, id := range tasks {
		_ = id.Signal(syscall.SIGKILL) // most have ended
	}
}

// A reaper kills the tasks of a test binary that runs no clean-up, as after a timeout or Ctrl-C. As an
// isolator it learns of each task before that starts.
type reaper struct{ pipe io.Writer }

func startReaper(t testing.TB) (reaper, error) {
	self, err := os.Executable()
	if err != nil {
		return reaper{}, err
	}
	cmd := &exec.Cmd{Path: self, Args: []string{reaperName}}
	procgroup.Detach(cmd)
	pipe, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return reaper{}, err
	}

	t.Cleanup(func() { // the slaves have killed their tasks
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	return reaper{pipe}, nil
}

func (reaper) Name() string                                                    { return "clustertest" }
func (reaper) Prepare(context.Context, *isolation.Spec, *isolation.Plan) error { return nil }
func (reaper) Cleanup(context.Context, string) error                           { return nil }

func (r reaper) Attach(_ context.Context, _ string, pid int) error {
	if id, err := proctree.Identify(pid); err == nil && id.Start != 0 {
		_ = json.NewEncoder(r.pipe).Encode(id) // the task may run without a reaper
	}
	return nil
}
