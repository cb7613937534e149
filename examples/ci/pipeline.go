package main

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A Pipeline runs its steps for each push to a branch. The last step leaves the directory "site".
type Pipeline struct {
	Steps []Step `json:"steps"`
	// TTL is how long the site of a run is shown. Defaults to a day.
	TTL time.Duration `json:"ttl,omitzero"`
}

// A Step is a shell command. It finds the outputs of the steps that it needs in its directory.
type Step struct {
	Name    string   `json:"name"`
	Run     string   `json:"run"`
	Needs   []string `json:"needs,omitzero"`
	Outputs []string `json:"outputs,omitzero"`
}

// A History has the latest runs, the newest first, and the preview of the last one that has passed.
type History struct {
	Runs    []Run   `json:"runs"`
	Preview Preview `json:"preview,omitzero"`
}

// A Run's tasks have the keys NUMBER-STEP. Their records stay as long as it does, and keep its logs.
type Run struct {
	Number int    `json:"number"`
	Commit string `json:"commit"`
	Result string `json:"result,omitzero"` // empty while it runs
}

const (
	push     = controller.Event[string]("push") // of a commit
	keptRuns = 20
	maxSteps = 40
)

var (
	pipelineKind = controller.Kind[Pipeline, History]{Name: "pipeline",
		Validate: validatePipeline, Reconcile: reconcilePipeline, Inputs: []controller.Input{push}}
	validName = regexp.MustCompile(`^[a-z0-9-]{1,40}$`)
)

func validatePipeline(_, s *Pipeline) error {
	switch n := len(s.Steps); {
	case s.TTL < 0:
		return fmt.Errorf("ttl: %v is negative (allowed: 0 or more)", s.TTL)
	case n == 0 || n > maxSteps:
		return fmt.Errorf("steps: there are %d (allowed: 1 to %d)", n, maxSteps)
	case !slices.Contains(s.Steps[n-1].Outputs, "site"):
		return fmt.Errorf("steps[%d].outputs: are %q (allowed in the last step: a list with site)", n-1, s.Steps[n-1].Outputs)
	}

	earlier := map[string]offer.FileRef{}
	for i, step := range s.Steps {
		if _, taken := earlier[step.Name]; taken || !validName.MatchString(step.Name) {
			return fmt.Errorf("steps[%d].name: is %q (allowed: a unique name such as unit-tests)", i, step.Name)
		}
		t, ready := step.task("", earlier)
		if !ready {
			return fmt.Errorf("steps[%d].needs: are %q (allowed: earlier steps)", i, step.Needs)
		}
		if err := controller.CheckTask(t); err != nil {
			return fmt.Errorf("steps[%d]: %w", i, err)
		}
		earlier[step.Name] = ""
	}
	return nil
}

func reconcilePipeline(o *controller.Object[Pipeline, History], p *controller.Pass) error {
	h := &o.Status
	if commit, ok := push.Take(p); ok {
		run := Run{Number: 1, Commit: commit.Payload}
		if len(h.Runs) > 0 {
			run.Number = h.Runs[0].Number + 1
			h.Runs[0].Result = cmp.Or(h.Runs[0].Result, "superseded")
		}
		h.Runs = append([]Run{run}, h.Runs[:min(len(h.Runs), keptRuns-1)]...)
	}

	if len(h.Runs) > 0 && h.Runs[0].Result == "" {
		advance(o, p, &h.Runs[0])
	}

	for _, t := range p.Tasks() {
		switch i := slices.IndexFunc(h.Runs, func(r Run) bool { return strconv.Itoa(r.Number) == t.Revision }); {
		case i < 0:
			p.Stop(t.Key)
		case h.Runs[i].Result != "":
			p.Cancel(t.Key)
		}
	}
	return nil
}

// advance starts the steps whose needs have passed, or ends the run.
func advance(o *controller.Object[Pipeline, History], p *controller.Pass, run *Run) {
	passed := map[string]offer.FileRef{} // their outputs
	for _, step := range o.Spec.Steps {
		key := fmt.Sprintf("%d-%s", run.Number, step.Name)
		switch t, _ := p.Task(key); {
		case !t.Ended:
			if next, ready := step.task(run.Commit, passed); ready {
				p.Start(key, strconv.Itoa(run.Number), next) // has no effect if it has started
			}
		case t.Result().Err() != nil:
			run.Result = "failed in " + step.Name
			return
		default:
			passed[step.Name] = offer.StoredFilesOf(t.Result().Data).Outputs
		}
	}

	if steps := o.Spec.Steps; len(passed) == len(steps) {
		run.Result = "passed"
		o.Status.Preview = Preview{Files: passed[steps[len(steps)-1].Name], Expires: p.Now().Add(cmp.Or(o.Spec.TTL, 24*time.Hour))}
	}
}

// task returns false unless all needs of the step have passed.
func (s Step) task(commit string, passed map[string]offer.FileRef) (launcher.Task, bool) {
	files := &offer.Files{Outputs: s.Outputs, Logs: true}
	for _, need := range s.Needs {
		outputs, ok := passed[need]
		if !ok {
			return launcher.Task{}, false
		}
		if outputs != "" {
			files.Inputs = append(files.Inputs, offer.Input{Ref: outputs})
		}
	}
	return launcher.Task{Task: offer.Task{
		Command:   &offer.Command{Shell: true, Value: "exec 2>&1; " + s.Run, Environment: []offer.Variable{{Name: "COMMIT", Value: commit}}},
		Resources: resource.Must("cpus:0.1;mem:64"),
		Files:     files,
	}}, true
}
