package slurm

import (
	"crypto/sha256"
	"fmt"
	"net/url"
	"slices"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/launcher/job"
)

// A job with --dependency=singleton depends on the open jobs of its user and name, which gives the
// order. The launcher adds those that are submitted at the same moment. The jobs also share a limit,
// for a job that runs again after its end, by a requeue or a restore.

const (
	singleton = "singleton"
	// labelSingleton marks such a job, also for the launcher.
	labelSingleton = "slurm.singleton"
	// singletonsAwaited is how many of those a new job depends on, so that the records of a long chain
	// stay small. Each of them waits for the older ones.
	singletonsAwaited = 100
)

func (b *batchJob) isSingleton() bool {
	return slices.ContainsFunc(b.dependencies, func(d dependency) bool { return d.kind == singleton })
}

// singletonLimit is nil for an array, whose members run side by side as in Slurm.
func (b *batchJob) singletonLimit() *core.Limit {
	if !b.isSingleton() || b.array != nil {
		return nil
	}
	hash := sha256.Sum256([]byte(userName() + "\x00" + b.name))
	return &core.Limit{Key: fmt.Sprintf("%s:%x", singleton, hash[:12]), Running: 1}
}

// predecessors returns the launcher's IDs of the jobs that a singleton of this name waits for.
func (c *call) predecessors(name string) (ids []string, err error) {
	query := url.Values{"name": {name}, "label": {labelUser + "=" + userName()}}
	for _, state := range slices.DeleteFunc(job.States(), job.State.Ended) {
		query.Add("state", string(state))
	}
	jobs, err := c.list(query)
	singletons := 0
	for _, j := range slices.Backward(jobs) {
		switch {
		case j.Parent != "": // its array stands for it
		case j.Labels.Singleton == "":
			ids = append(ids, j.ID)
		case singletons < singletonsAwaited:
			ids = append(ids, j.ID)
			singletons++
		}
	}
	return ids, err
}
