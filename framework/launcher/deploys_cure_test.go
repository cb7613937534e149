package launcher_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/internal/queue"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/advice"
	"github.com/meros-project/meros/internal/testutil/workflows"
	"github.com/meros-project/meros/offer"
)

// The rules for a task.Workflow with a defect.
const (
	staysUncured    = "a call has not succeeded after its cause was removed, with at most the command that its problem prints"
	needsCommand    = "a call has needed a command, although neither its input nor its result was at fault"
	cutsOffHealthy  = "a parked call has cut off a healthy one"
	repeatsFinished = "a step whose function had succeeded has run again by itself"
)

// A generated workflow has a defect. The team deploys the correction, and follows the problems' advice.
func TestDeploys_Cures(t *testing.T) {
	end := *deploysSeed + (deployCount(t)+1)/2 // its stories are long
	for seed := *deploysSeed; seed < end; seed++ {
		var c *cure
		inBubble(t, func(t *testing.T) {
			c = newCure(t, seed)
			c.play()
		})
		if c.broken != nil {
			t.Errorf("%s: %s\ncode: %v\nrun it again with -deploys.seed %d -deploys.seeds 1", c.broken.rule, c.broken.detail, c.original, seed)
		}
	}
}

// A cure is one story of the test.
type cure struct {
	*deployment
	random    *rand.Rand
	defect    workflows.Defect
	step      string          // the ID of the statement that has it
	commanded map[string]bool // the calls
}

func newCure(t *testing.T, seed uint64) *cure {
	c := &cure{random: rand.New(rand.NewPCG(seed, 2)), commanded: map[string]bool{}}
	c.defect = workflows.Defects[seed%uint64(len(workflows.Defects))]
	s := story{seed: seed}
	s.original, c.step = workflows.Generate(c.random).WithDefect(c.random, c.defect)
	s.edited = s.original.Cured()
	s = s.withLocalSteps()

	c.deployment = newSite(t, s)
	c.env = workflows.Environment{Define: task.Workflow[int, workflows.Result], Crash: func() { c.crashed = true },
		Warm: c.defect == workflows.CrashesWorker || c.random.IntN(2) == 0}
	c.env.Options = func(s workflows.Statement, o *task.Options) {
		if s.Defect == workflows.OnlyDelays {
			o.Retry = &launcher.Retry{First: 2 * time.Second}
		}
	}
	if s.hasLocalSteps() {
		c.useRealWorkers()
	}
	c.client, c.oldBuild = c.compile(s.original, "aaaaaaaaaaaa")
	_, c.newBuild = c.compile(s.edited, "bbbbbbbbbbbb")
	c.down[c.step] = c.defect == workflows.OnlyDelays || c.defect == workflows.BelowFunc
	c.start()
	return c
}

func (c *cure) play() {
	c.submitCalls(3)
	c.signalAll()
	for end := c.Now().Add(3 * time.Minute); c.Now().Before(end) && !c.allHaveMetTheDefect(); {
		c.Run(5 * time.Second)
	}
	c.Run(10 * time.Second)
	c.disturb()
	c.checkBystanders()
	c.checkNothingIsRepeated()

	if c.random.IntN(2) == 0 {
		c.make(move{verb: "canary", choice: c.random.IntN(deployedWorkers)})
		c.Run(10 * time.Second)
	}
	c.make(move{verb: "deploy"})
	c.make(move{verb: "repair"})
	c.disturb()
	c.awaitRest()
	for end := c.Now().Add(10 * time.Minute); c.Now().Before(end) && len(c.openJobs()) > 0; {
		c.followAdvice()
		c.Run(20 * time.Second)
	}
	c.checkCured()
}

func (c *cure) disturb() {
	if verb := []string{"", "takeover", "failover"}[c.random.IntN(3)]; verb != "" {
		c.make(move{verb: verb})
	}
}

func (c *cure) allHaveMetTheDefect() bool {
	all := c.list(job.Filter{})
	for _, call := range c.calls {
		hasMet := func(j job.Job) bool { return j.ID == call+":"+c.step || j.ID == call && j.Reason == job.ReasonParked }
		if !slices.ContainsFunc(all, hasMet) {
			return false
		}
	}
	return true
}

// checkBystanders keeps every worker busy with healthy calls for a while.
func (c *cure) checkBystanders() {
	for round := range 4 {
		for i := range 3 * deployedWorkers {
			call, err := c.client.Steps[workflows.Bystander].Task(fmt.Sprint("healthy-", round, "-", i), workflows.Input{})
			require.NoError(c.t, err)
			require.NoError(c.t, c.submit(0, call))
		}
		c.Run(workflows.SlowTime)
	}

	hasFailed := func(a job.Attempt) bool { return a.State == offer.Failed.String() }
	for _, j := range c.list(job.Filter{Names: []string{workflows.Bystander}}) {
		if slices.ContainsFunc(c.inspect(0, j.ID).History, hasFailed) {
			c.report(cutsOffHealthy, j)
		}
	}
}

// checkNothingIsRepeated holds as long as no slave has been lost.
func (c *cure) checkNothingIsRepeated() {
	for _, j := range c.list(job.Filter{}) {
		if c.applied[j.ID] > 1 {
			c.report(repeatsFinished, j)
		}
	}
}

// followAdvice runs the retries that the problems print, but none twice for a call.
func (c *cure) followAdvice() {
	for _, p := range c.world.Leading().Problems() {
		for _, args := range advice.Commands(p.Advice) {
			if args[1] != "retry" {
				continue
			}
			op, named := queue.Admin{Op: queue.Retry, ID: args[2]}, []job.Job{{ID: args[2]}}
			if args[2] == "--state" {
				require.Equal(c.t, "--name", args[4])
				filter := job.Filter{TopLevel: true, States: []job.State{job.State(args[3])}, Names: args[5:6]}
				op, named = queue.Admin{Op: queue.RetryAll, Query: job.Query{Filter: filter}}, c.list(filter)
			}
			if slices.ContainsFunc(named, func(j job.Job) bool { return c.commanded[callOf(j.ID)] }) {
				continue
			}
			for _, j := range named {
				c.commanded[callOf(j.ID)] = true
			}
			c.request(op)
		}
	}
}

func callOf(id string) string {
	call, _, _ := strings.Cut(id, ":")
	return call
}

func (c *cure) checkCured() {
	c.checkQueues()
	mayNeedCommand := slices.Contains([]workflows.Defect{workflows.WrongInput, workflows.MissingField, workflows.LargeResult}, c.defect)
	for _, call := range c.calls {
		j := c.inspect(0, call)
		if j.State != job.Succeeded || !c.ledger[call+":"+c.step] {
			c.report(staysUncured, j)
			continue
		}
		if c.commanded[call] && !mayNeedCommand {
			c.report(needsCommand, j)
		}

		var result workflows.Result
		require.NoError(c.t, json.Unmarshal(j.Result, &result))
		require.NoError(c.t, c.ledger.CheckResult(c.original, call, result))
	}
}
