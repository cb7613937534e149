//go:build integration

package capacity

import (
	"math/rand/v2"
	"time"

	"github.com/meros-project/meros/internal/testutil/memcluster"
)

// smallMiB leaves a budget of about 128 MiB beside the copy of the test's program.
const smallMiB = 176

// A plan is one run of the test.
type plan struct {
	memcluster.Shape
	nodes, mib  int
	keepAtLeast time.Duration // zero for the default
	jobs        int           // are submitted, unless one is refused
	paused      bool          // steps run only after the restart
	read        bool          // callers wait for their results, so none may be refused
	script      int           // if not zero, two tenants first submit scripts of this size
	cancel      bool          // the jobs are cancelled in place of running
}

// sample has the shapes that have killed a node, or stopped it from taking work.
var sample = map[string]plan{
	"results of waiting workflows": {jobs: 500, Shape: memcluster.Shape{Depth: 1, FanOut: 5, Result: 50_000, Waits: true}},
	"ended calls":                  {jobs: 14_000, read: true, Shape: memcluster.Shape{Labels: 12, RandomIDs: true}},
	"paused children":              {jobs: 250, paused: true, cancel: true, Shape: memcluster.Shape{Depth: 1, FanOut: 200, Labels: 12}},
	"ascending IDs":                {jobs: 3000, read: true, Shape: memcluster.Shape{Input: 30_000}},
	"tenants":                      {jobs: 100, nodes: 3, script: 100_000, paused: true},
}

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// drawPlan returns more work than fits into memory.
func drawPlan(seed uint64) plan {
	r := rand.New(rand.NewPCG(seed, 0))
	p := plan{nodes: pick(r, 1, 1, 3), mib: pick(r, smallMiB, smallMiB, 256), script: pick(r, 0, 0, 20_000, 100_000)}
	p.Shape = memcluster.Shape{Input: pick(r, 0, 300, 3000, 20_000), Result: pick(r, 0, 300, 3000, 50_000), Error: pick(r, 0, 0, 0, 100, 3000),
		Labels: pick(r, 0, 1, 12), Depth: pick(r, 0, 0, 1, 1, 2), RandomIDs: r.IntN(2) == 0}
	family := 1
	switch p.Depth {
	case 1:
		p.FanOut = pick(r, 2, 5, 40, 1000)
		p.Result = min(p.Result, 2_000_000/p.FanOut) // more needs a file store
		p.Input = min(p.Input, 2_000_000/p.FanOut)
		family += p.FanOut
	case 2:
		p.FanOut = pick(r, 2, 5, 20)
		family += p.FanOut * (1 + p.FanOut)
	}
	switch r.IntN(5) {
	case 0:
		p.read = p.Depth == 0
	case 1:
		p.Waits = true
	case 2:
		p.Sleep = 10 * time.Second
	default:
		p.paused, p.cancel = true, r.IntN(4) == 0
	}
	bytes := 1000 + 200*p.Labels + p.Error + (p.Input+p.Result)/2
	p.jobs = (p.mib - 64) << 20 / bytes / family
	return p
}
