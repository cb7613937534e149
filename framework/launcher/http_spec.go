package launcher

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// maxInput is task.MaxInput, which leaves room for all that an attempt is given besides.
const maxInput = 256 << 10

// taskOf translates a job of the HTTP API. The launcher validates the result like any task.
func taskOf(s *job.Spec) (Task, error) {
	if len(s.Resources) > offer.MaxText {
		return Task{}, fmt.Errorf("resources has %d bytes (allowed: at most %d)", len(s.Resources), offer.MaxText)
	}
	resources, err := resource.Parse(cmp.Or(s.Resources, "cpus:1;mem:128"))
	if err != nil {
		return Task{}, fmt.Errorf("resources: %w", err)
	}
	t := Task{Task: offer.Task{ID: offer.TaskID(s.ID), Resources: resources, MaxCompletion: time.Duration(s.Timeout)},
		Role: s.Role, Priority: s.Priority, After: s.After, Start: s.Start, Headers: s.Headers, Heartbeat: time.Duration(s.Heartbeat),
		Deadline: time.Duration(s.Deadline)}
	for _, key := range slices.Sorted(maps.Keys(s.Labels)) {
		t.Task.Labels = append(t.Task.Labels, resource.Label{Key: key, Value: s.Labels[key]})
	}
	t.Task.Files = filesOf(s)
	t.AfterAny, t.AfterFailure, t.Held, t.Task.Kill.Grace = s.AfterAny, s.AfterFailure, s.Held, time.Duration(s.Grace)
	if p := (Process{Directory: s.Directory, Stdout: s.Stdout, Stderr: s.Stderr, Append: s.Append}); p != (Process{}) {
		t.Process = &p
	}
	if w := s.Warning; w != nil {
		t.Task.Warning = &offer.TimeWarning{Signal: offer.Signal{Number: w.Signal, All: w.All}, Before: time.Duration(w.Before)}
	}
	if s.Retries != nil {
		t.Retry = &Retry{Failures: *s.Retries}
	}
	if s.MaxMemory != 0 || s.MemoryFactor != 0 {
		t.Retry = cmp.Or(t.Retry, &Retry{})
		t.Retry.MemoryFactor = s.MemoryFactor
		if t.Retry.MaxMemory, err = resource.FromFloat(s.MaxMemory); err != nil {
			return Task{}, fmt.Errorf("max_memory: %w", err)
		}
	}
	if l := s.Limit; l != nil {
		t.Limit = &Limit{Key: l.Key, Running: l.Running, Starts: l.Starts, Per: time.Duration(l.Per), InProgress: l.InProgress}
	}
	if s.Array != nil {
		t.Array = new(Array(*s.Array))
	}
	switch {
	case (s.Function == "") == (s.Command == ""):
		return t, errors.New("exactly one of function and command must be set")
	case s.Command != "":
		return t, setCommand(&t.Task, s)
	}
	return t, setFunction(&t.Task, s)
}

// specFields translates the fields that ValidateTask names into those of a job.Spec.
var specFields = strings.NewReplacer("Task.Task.ID", "id", "Task.Task.MaxCompletion", "timeout", "Task.Task.Resources", "resources",
	"Task.Task.Data", "input", "Task.Task.Files", "files", "Task.Retry.Failures", "retries", "Task.Role", "role", "Task.Priority", "priority",
	"Task.Retry.MaxMemory", "max_memory", "Task.Retry.MemoryFactor", "memory_factor",
	"Task.Start", "start", "Task.Heartbeat", "heartbeat", "Task.Headers", "headers",
	"Task.Deadline", "deadline", "Task.Limit.InProgress", "limit.in_progress", "Task.Limit", "limit", "Task.Array", "array",
	"Task.Process.", "", "Task.Process", "directory or stdout", "Task.Task.Warning", "warning",
	"Task.Task.Labels", "labels")

// validateJob checks what taskOf has made, and reports a fault in the terms of a job.Spec.
func (a *api) validateJob(t *Task) error {
	err := launchercore.ValidateTask(t, *a.l.placement.Load())
	if err == nil {
		return nil
	}
	text := err.Error()
	if refusal, is := errors.AsType[*offer.Refusal](err); is {
		text = refusal.Message // the caller adds the reason
	}
	field, rest, _ := strings.Cut(strings.TrimPrefix(text, "launcher: "), " ")
	return fmt.Errorf("%s %s", strings.ToLower(specFields.Replace(field)), rest)
}

func setCommand(t *offer.Task, s *job.Spec) error {
	if s.Input != nil || s.Warm {
		return errors.New("input and warm are for a function, not for a command")
	}
	if s.Heartbeat > 0 { // ValidateTask would advise a field that a job.Spec lacks
		return fmt.Errorf("heartbeat %v: %s", time.Duration(s.Heartbeat), launchercore.NeedsFunction)
	}
	if strings.Contains(s.Command, "\x00") {
		return fmt.Errorf("command %.80q: has a NUL byte (allowed: every other byte)", s.Command)
	}
	t.Name, t.Command = cmp.Or(s.Name, "command"), &offer.Command{Shell: true, Value: s.Command, User: s.User}
	for _, name := range slices.Sorted(maps.Keys(s.Env)) {
		if err := checkVariable(name, s.Env[name]); err != nil {
			return err
		}
		t.Command.Environment = append(t.Command.Environment, offer.Variable{Name: name, Value: s.Env[name]})
	}
	return nil
}

// checkVariable refuses what no process can have in its environment. It does not quote the value,
// which may be a secret.
func checkVariable(name, value string) error {
	switch {
	case name == "" || strings.ContainsAny(name, "=\x00"):
		return fmt.Errorf("env %.80q: is not the name of a variable (allowed: one or more bytes, without '=' and NUL)", name)
	case strings.Contains(value, "\x00"):
		return fmt.Errorf("env %.80q: its value has a NUL byte (allowed: every other byte)", name)
	}
	return nil
}

func setFunction(t *offer.Task, s *job.Spec) error {
	input := canonical(s.Input)
	switch {
	case s.Name != "" || s.Env != nil || s.User != "":
		return errors.New("name, env and user are for a command, not for a function; " +
			"leave them out, and it runs under its own name as its program's user (\":default\" in a policy's users)")
	case len(s.Function) > 64 || strings.ContainsAny(s.Function, " \r\n") || strings.HasPrefix(s.Function, "meros."):
		return fmt.Errorf("function %.80q: must be a name that the program has registered", s.Function)
	case len(input) > maxInput:
		return fmt.Errorf("input has %d bytes (allowed: at most %d); store it elsewhere and pass its path or URL", len(input), maxInput)
	case input == nil:
		input = []byte("null")
	}
	t.Name = s.Function
	if s.Warm {
		t.Data = warmcall.Join(s.Function, input)
		t.Executor = &offer.Executor{Function: warmcall.Worker} // admitTask chooses the worker
	} else {
		t.Function, t.Data = s.Function, input
	}
	return nil
}

// canonical returns JSON without spaces and with sorted keys, so that a client which encodes its input
// anew still repeats the same submission. It returns other bytes as they are.
func canonical(input []byte) []byte {
	var value any
	d := json.NewDecoder(bytes.NewReader(input))
	d.UseNumber()
	if !json.Valid(input) || d.Decode(&value) != nil {
		return input
	}
	var out bytes.Buffer
	e := json.NewEncoder(&out)
	e.SetEscapeHTML(false)
	_ = e.Encode(value) // it was JSON
	return bytes.TrimSpace(out.Bytes())
}
