package launcher_test

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/workflows"
)

// RunInline gives a generated workflow the result and the effects that the simulated cluster does.
func TestDeploys_InlineAgreesWithTheCluster(t *testing.T) {
	end := *deploysSeed + deployCount(t)
	for seed := *deploysSeed; seed < end; seed++ {
		random := rand.New(rand.NewPCG(seed, 3))
		c := comparison{trouble: troubles[seed%uint64(len(troubles))]}
		defect := []workflows.Defect{"", workflows.BelowFunc}[random.IntN(2)]
		c.code, c.step = workflows.Generate(random).WithDefect(random, defect)
		assert.Equal(t, c.onCluster(t, seed), c.inline(t), "%s in %v\nrun it again with -deploys.seed %d -deploys.seeds 1", c.trouble, c.code, seed)
	}
}

// What the system behind one step does.
const (
	declines    = "declines"
	downBriefly = "is down for half a minute"
	downForGood = "is down beyond the workflow's deadline"
)

var troubles = []string{declines, downBriefly, downForGood}

const comparedCall = "call0"

// A comparison is one story of the test.
type comparison struct {
	code          workflows.Code
	step, trouble string
}

// A fate is what a comparison looks at.
type fate struct {
	Result             workflows.Result
	Declined, TimedOut bool
	Effects            workflows.Ledger
}

func (c *comparison) environment(ledger workflows.Ledger, now func() time.Time) workflows.Environment {
	var firstTry time.Time
	apply := func(id string) error {
		troubled := id == comparedCall+":"+c.step
		if troubled && firstTry.IsZero() {
			firstTry = now()
		}
		switch {
		case troubled && c.trouble == declines:
			return task.Permanent(workflows.ErrDeclined)
		case troubled && (c.trouble == downForGood || now().Sub(firstTry) < 30*time.Second):
			return errOutage
		}
		ledger[id] = true
		return nil
	}
	return workflows.Environment{Apply: apply, Nap: 5 * time.Second, Define: task.Workflow[int, workflows.Result], Deadline: 2 * time.Minute}
}

func (c *comparison) signals() (all []job.Signal) {
	for _, s := range c.code.Statements {
		if s.Kind == workflows.Signal {
			all = append(all, job.Signal{Name: s.ID, Payload: []byte("true")})
		}
	}
	return all
}

func (c *comparison) onCluster(t *testing.T, seed uint64) fate {
	d := newSite(t, story{seed: seed, original: c.code})
	d.env = c.environment(d.ledger, d.Now)
	d.client, d.oldBuild = d.compile(c.code, "aaaaaaaaaaaa")
	d.start()
	d.submitCalls(1)
	d.signalAll()
	result, err := d.client.Workflow.Result(d.wait(0, comparedCall))
	return c.fateOf(t, result, err, d.ledger)
}

func (c *comparison) inline(t *testing.T) fate {
	run := &task.Inline{Now: time.Unix(1e9, 0), Signals: map[string][]job.Signal{comparedCall: c.signals()}}
	defer run.Close()
	ledger := workflows.Ledger{}
	program := workflows.Compile(c.code, c.environment(ledger, func() time.Time { return run.Now }))
	result, err := program.Workflow.RunInline(t.Context(), run, comparedCall, 0)
	return c.fateOf(t, result, err, ledger)
}

func (c *comparison) fateOf(t *testing.T, result workflows.Result, err error, ledger workflows.Ledger) fate {
	f := fate{Result: result, TimedOut: errors.Is(err, task.ErrTimeout), Effects: maps.Clone(ledger)}
	if err == nil {
		return f
	}
	failure, _ := errors.AsType[*task.Error](err)
	require.NotNil(t, failure, err)
	f.Declined = strings.Contains(failure.Text, workflows.ErrDeclined.Error())
	for _, s := range c.code.Statements {
		if s.Kind == workflows.Background { // it races with the failure that cancels it
			delete(f.Effects, fmt.Sprint(comparedCall, ":", s.ID))
		}
	}
	return f
}
