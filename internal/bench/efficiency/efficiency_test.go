package efficiency

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestIdleCommits_StayWithinTheBudget(t *testing.T) {
	const jobs = 320
	for name, load := range map[string]Load{
		"WhileOthersSubmit": {Jobs: jobs, Submitters: true},
		"WithACap":          {Jobs: jobs, Submitters: true, Capped: true},
	} {
		t.Run(name, func(t *testing.T) {
			commits := IdleCommits(t, load)
			t.Logf("a slot idles for %.2f commits", commits)
			assert.LessOrEqual(t, commits, MaxIdleCommits)
			assert.GreaterOrEqual(t, commits, 1.0, "an attempt is stored before it starts")
		})
	}
}
