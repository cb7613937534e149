package queue

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A new leader may get the members' ends in either order.
func TestEndWithFirst_WorkerOutOfMemory(t *testing.T) {
	finished := offer.Status{State: offer.Finished}
	exited := offer.Status{State: offer.Failed, Exit: &offer.Exit{Code: 137}}
	timedOut := offer.Status{State: offer.Failed, Reason: offer.ReasonMaxCompletionTimeReached}
	preempted := offer.Status{State: offer.Killed, Reason: offer.ReasonContainerPreempted}
	survived := offer.Status{State: offer.Killed, Limitation: resource.Must("mem:64")}
	died := offer.Status{State: offer.Failed, Reason: offer.ReasonContainerLimitationMemory}
	for name, c := range map[string]struct {
		policy       string
		head, worker offer.Status
		workerFirst  bool
		state        job.State
		reason       job.Reason
	}{
		"NoOOM":         {jobvars.OneProcess, finished, offer.Status{State: offer.Killed}, false, job.Succeeded, ""},
		"HeadSucceeds":  {jobvars.OneProcess, finished, survived, false, job.Failed, job.ReasonOutOfMemory},
		"WorkerFirst":   {jobvars.OneProcess, finished, survived, true, job.Failed, job.ReasonOutOfMemory},
		"HeadFails":     {jobvars.OneProcess, exited, survived, false, job.Failed, job.ReasonOutOfMemory},
		"HeadFailsLast": {jobvars.OneProcess, exited, survived, true, job.Failed, job.ReasonOutOfMemory},
		"WorkerDies":    {jobvars.OneProcess, finished, died, true, job.Failed, job.ReasonOutOfMemory},
		"TimeLimit":     {jobvars.OneProcess, timedOut, survived, false, job.Failed, job.ReasonTimeLimit},
		"Preempted":     {jobvars.OneProcess, preempted, survived, false, job.Running, ""},
		"NoPolicy":      {"", finished, died, true, job.Succeeded, ""},
		"NoPolicyFails": {"", exited, died, false, job.Failed, job.ReasonExit},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.lead()
			g := &core.Group{ID: "g", EndWithFirst: true, Retry: &core.Retry{}}
			ends := []offer.Status{c.head, c.worker}
			for i, id := range []offer.TaskID{"head", "worker"} {
				command := &offer.Command{Value: "true", Environment: []offer.Variable{{Name: jobvars.OOMKill, Value: c.policy}}}
				g.Tasks = append(g.Tasks, core.Task{Task: offer.Task{ID: id, Command: command, Resources: resource.Must("cpus:1")}})
				ends[i].TaskID = id
			}
			w.request(Action{}, []Spec{{Group: g}}, func(_ Answer, err error) { require.NoError(t, err) })
			w.settle()
			require.Len(t, w.running, 2)
			clear(w.running) // or the world would answer the kill itself
			if c.workerFirst {
				slices.Reverse(ends)
			}
			for _, st := range ends {
				w.deliver(st)
				w.settle()
			}
			got := w.q.summary(w.q.jobs["g"])
			require.Equal(t, c.state, got.State)
			require.Equal(t, c.reason, got.Reason)
			if c.head.Exit != nil {
				require.Equal(t, &c.head.Exit.Code, got.ExitStatus)
			}
		})
	}
}
