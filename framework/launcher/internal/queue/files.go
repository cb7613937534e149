package queue

import (
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strconv"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/offer"
)

// UsesFiles reports whether a task of the spec has inputs, outputs or stored logs.
func (s Spec) UsesFiles() bool {
	for i := range s.size() {
		if s.member(i).Task.Files.Transfers() {
			return true
		}
	}
	return false
}

// inputJobs returns the IDs of the jobs whose outputs the spec takes.
func (s Spec) inputJobs() (ids []string) {
	for i := range s.size() {
		if f := s.member(i).Task.Files; f != nil {
			for _, in := range f.Inputs {
				if in.Job != "" {
					ids = append(ids, in.Job)
				}
			}
		}
	}
	return ids
}

func (s Spec) validateInputJobs() error {
	inputs := s.inputJobs()
	if len(inputs) == 0 {
		return nil
	}

	dependencies := s.Dependencies()
	slices.Sort(dependencies)
	for _, id := range inputs {
		if _, found := slices.BinarySearch(dependencies, id); !found {
			return invalid("task %.60q: it takes the outputs of %.60q, which must be in After", s.ID(), id)
		}
	}
	return nil
}

// sortedInputJobs returns the dependencies whose outputs a job takes.
func (j *record) sortedInputJobs() []string {
	if len(j.opts().after) == 0 {
		return nil
	}
	s, err := j.template.shared()
	if err != nil {
		return nil
	}
	ids := s.inputJobs()
	slices.Sort(ids)
	return ids
}

// checkSameInputs refuses the i-th item of a request, which repeats the job j, if an ID among its
// inputs stands for a newer job than it did for j. The result of j would pass for that of the new data.
func (q *Queue) checkSameInputs(j *record, r *Request, i int) error {
	for _, id := range r.items[i].inputJobs() {
		if q.jobs.dependency(j, id) != nil {
			continue
		}
		if q.jobs[id] != nil || r.submitsDependency(id) {
			return fmt.Errorf("launcher: id %q: %w: it took the outputs of an earlier job %q; forget it, or choose a new ID", j.id, ErrIDReused, id)
		}
	}
	return nil
}

func (j *record) storedFiles() offer.StoredFiles {
	if !j.settled() || j.template == nil || j.template.function {
		return offer.StoredFiles{}
	}
	r := j.readRun()
	stored := offer.StoredFilesOf(r.decisive().Data)
	if stored.Outputs == "" && r.group { // another member than the first may have failed
		stored.Outputs = offer.StoredFilesOf(r.ends[0].Data).Outputs
	}
	return stored
}

func (j *record) describeFiles(v *job.Job) {
	if j.extras().Files && j.template != nil {
		if s, err := j.template.shared(); err == nil && s.member(0).Task.Files != nil {
			v.Inputs = slices.Clone(s.member(0).Task.Files.Inputs)
		}
	}
	if stored := j.storedFiles(); stored != (offer.StoredFiles{}) {
		v.Outputs, v.Logs, v.Result = stored.Outputs, stored.Logs, nil
	}
	if _, unstored := jobvars.UnstoredMessage(v.Result); unstored {
		v.Result = nil
	}
}

// watchOtherRanks has a gang fail if a copy of the first member writes one of that member's outputs,
// which would be lost.
func (s Spec) watchOtherRanks() {
	first := &s.member(0).Task
	if s.Group == nil || first.Files == nil || len(first.Files.Outputs) == 0 || first.Command == nil {
		return
	}

	outputs, _ := json.Marshal(first.Files.Outputs) // plain data
	watch := offer.Variable{Name: jobvars.Unstored, Value: string(outputs)}
	for i := 1; i < s.size(); i++ {
		t := &s.member(i).Task
		isCopy := t.Command != nil && t.Command.Value == first.Command.Value && slices.Equal(t.Command.Arguments, first.Command.Arguments)
		hasOwnOutputs := t.Files != nil && len(t.Files.Outputs) > 0
		if isCopy && !hasOwnOutputs {
			t.Command = new(*t.Command)
			t.Command.Environment = append(slices.Clip(t.Command.Environment), watch)
		}
	}
}

// completeFiles names the tenant of a function, and replaces the jobs among a spec's inputs by their outputs.
func (q *Queue) completeFiles(j *record, s Spec) error {
	top := q.jobs.topLevelOf(j)
	if top.options != nil && j.template.function && s.Task.Task.Files == nil {
		for _, h := range top.options.headers {
			if h.Key == TenantHeader {
				s.Task.Task.Files = &offer.Files{Tenant: h.Value}
			}
		}
	}
	if len(s.inputJobs()) == 0 {
		return nil
	}
	for i := range s.size() {
		if err := q.resolveInputs(top, s.member(i)); err != nil {
			return err
		}
	}
	return nil
}

func (q *Queue) resolveInputs(j *record, t *core.Task) error {
	if t.Task.Files == nil {
		return nil
	}
	resolved := *t.Task.Files
	resolved.Inputs = nil
	for _, in := range t.Task.Files.Inputs {
		if in.Job == "" {
			resolved.Inputs = append(resolved.Inputs, in)
			continue
		}
		dep := q.jobs.dependency(j, in.Job)
		if dep == nil {
			return fmt.Errorf("it takes the outputs of job %q, whose record has expired", in.Job)
		}
		sources := []*record{dep}
		if dep.isArray() {
			n := dep.options.array.Len()
			if n > offer.MaxInputs {
				return fmt.Errorf("it takes the outputs of the %d members of %q (allowed: at most %d)", n, in.Job, offer.MaxInputs)
			}
			if sources = q.index.childrenIn(dep, 1<<succeeded); len(sources) < n {
				return fmt.Errorf("it takes the outputs of %q, but the records of %d members have expired", in.Job, n-len(sources))
			}
		}
		for _, source := range sources {
			out := offer.Input{Path: in.Path, Ref: source.storedFiles().Outputs}
			if out.Ref == "" {
				return fmt.Errorf("it takes the outputs of job %q, which has none", source.id)
			}
			if source != dep {
				out.Path = path.Join(in.Path, strconv.Itoa(source.options.index))
			}
			resolved.Inputs = append(resolved.Inputs, out)
		}
	}
	t.Task.Files = &resolved
	return nil
}
