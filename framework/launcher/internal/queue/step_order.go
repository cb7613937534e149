package queue

import (
	"time"

	"github.com/meros-project/meros/framework/internal/launchercore"
)

// placeBits is what a priority leaves of a heap's rank. It lasts for a thousand years of restores.
const placeBits = 42

// rank orders waiting jobs by priority, and then by the submission of their outermost workflow.
func (j *record) rank() int64 {
	place := min(j.workflow().seq, 1<<placeBits-1)
	return -int64(j.priority())<<placeBits + int64(place)
}

// workflow returns the outermost function call that a job descends from, or the job itself.
func (j *record) workflow() *record {
	if j.options != nil && j.options.workflow != nil {
		return j.options.workflow
	}
	return j
}

// linkToWorkflow follows the insertion of a job, which is after its parent's.
func (t jobTable) linkToWorkflow(j *record) {
	if parent := t.parentOf(j); parent != nil && !parent.isArray() {
		j.options.workflow = parent.workflow()
	}
}

// seniority tells the placement core about the workflow that a job's next attempt continues, if any.
func (q *Queue) seniority(j *record) launchercore.Seniority {
	w := j.workflow()
	if w == j && !j.resumes() {
		return launchercore.Seniority{}
	}
	return launchercore.Seniority{Place: w.seq, Age: time.Duration(max(q.now-w.submitted, 0))}
}
