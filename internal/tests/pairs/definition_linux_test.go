//go:build integration

package pairs

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/tests/pairs/userprogram"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// must is for errors that only a mistake in the lists can cause.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// text returns how a form asks for the option, or "" if it cannot.
func (o *option) text(f form) string {
	switch f {
	case runFlags:
		return o.flags
	case submitFlags:
		return cmp.Or(o.submit, o.flags)
	case sbatchFlags:
		return o.sbatch
	case chronosJSON:
		return o.chronos
	case appJSON:
		return o.app
	case podJSON:
		return o.pod
	}
	forCommands := strings.HasPrefix(o.task, `"Command"`)
	if f == goFunction && forCommands || f == goCommand && o.step != "" {
		return ""
	}
	return o.task + o.launch + o.step
}

func (w *way) has(o *option) bool {
	if o.once && w.copies > 1 {
		return false
	}
	if o.warm != nil {
		return w.warm
	}
	return o.anyWay || o.text(w.form) != ""
}

type object = map[string]any

func (w *work) parse(members string) (o object) {
	decoder := json.NewDecoder(strings.NewReader("{" + w.expand(members) + "}"))
	decoder.UseNumber()
	if err := decoder.Decode(&o); err != nil {
		panic(fmt.Errorf("%s: %w", members, err))
	}
	return o
}

// merge joins objects at any depth, and appends lists.
func merge(into, from object) {
	for key, value := range from {
		switch present := into[key].(type) {
		case object:
			merge(present, value.(object))
		case []any:
			into[key] = append(present, value.([]any)...)
		default:
			into[key] = value
		}
	}
}

// definition returns the work as JSON, or nil for a way that takes flags.
func (w *work) definition() []byte {
	var d object
	switch w.way.form {
	case goCommand, goFunction:
		return must(json.Marshal(w.task()))
	case chronosJSON:
		d = w.parse(`"name": "{id}", "schedule": "R1/2100-01-01T00:00:00Z/P1D", "retries": 0`)
		d["command"] = w.script()
	case appJSON:
		d = w.parse(`"id": "/team/{id}"`)
		d["cmd"] = w.script()
	case podJSON:
		d = w.parse(`"id": "/team/{id}", "container": {"name": "main", "resources": {"cpus": 1, "mem": 128}}`)
		merge(d, object{"container": object{"exec": object{"command": object{"shell": w.script()}}}})
	default:
		return nil
	}
	for _, o := range w.options {
		merge(d, w.parse(o.text(w.way.form)))
	}
	if w.way.form == podJSON {
		d["containers"] = []any{d["container"]}
		delete(d, "container")
	}
	return must(json.Marshal(d))
}

// task returns the work of a way in Go.
func (w *work) task() launcher.Task {
	call := userprogram.Call{Steps: slices.Clone(w.way.steps), Script: w.script()}
	if w.cluster == &simulator && w.way.form == goFunction {
		call.Script = "" // it would run in the test's process
	}
	resources := resource.Must("cpus:1;mem:128")
	fields := object{}
	warm := task.Options{Warm: true, Worker: w.id, IdleTimeout: 2 * time.Second}
	for _, o := range w.options {
		if o.warm != nil {
			o.warm(&warm)
		}
		inner := w.parse(o.task)
		if more, ok := inner["Resources"].(string); ok {
			resources = resources.Add(resource.Must(more))
			delete(inner, "Resources")
		}
		merge(fields, object{"Task": inner})
		merge(fields, w.parse(o.launch))
		if o.step != "" && !slices.Contains(call.Steps, o.step) { // a call may not reuse an ID
			call.Steps = append(call.Steps, o.step)
		}
	}

	t := launcher.Task{Task: offer.Task{Command: &offer.Command{Shell: true, Value: call.Script}}}
	if w.way.warm {
		t = must(userprogram.Script.With(warm).Task(w.id, call))
	} else if w.way.form == goFunction {
		t = must(userprogram.Script.Task(w.id, call))
	}
	if warm.Concurrency == 0 {
		t.Task.Resources = resources
	}
	decoder := json.NewDecoder(strings.NewReader(string(must(json.Marshal(fields)))))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&t); err != nil {
		panic(fmt.Errorf("%v: %w", w.run, err))
	}
	if worker := t.Task.Executor; worker != nil { // the manual says to set these on the worker
		worker.Image, t.Task.Image = t.Task.Image, nil
		worker.Volumes, t.Task.Volumes = t.Task.Volumes, nil
		worker.Network, t.Task.Network = t.Task.Network, offer.NetworkHost
		worker.Hostname, t.Task.Hostname = t.Task.Hostname, ""
	}
	return t
}

// scriptHead defines what options may use: $box is the sandbox and $main the task's process. The
// test finds the sleep of hold by its argument, and reads the findings from its environment.
const scriptHead = `#!/bin/sh
box=$MESOS_SANDBOX
hold() { PAIRS_STAGE=$1 PAIRS_MISSING=$missing sleep {marker} & wait $!; exit 0; }
retry() { n=0; until "$@"; do [ $((n += 1)) -lt $tries ] || return 1; sleep 0.5; done; }
listen() { perl -e 'socket(S, 2, 1, 0); setsockopt(S, 1, 2, 1); bind(S, pack("Snx12", 2, shift)); listen(S, 99); sleep' "$1" & }
echo output of {id}
`

func (w *work) script() string {
	script := scriptHead + "main=$$\n"
	if w.way.form == goFunction {
		script = scriptHead + "main=$PPID\n"
	}
	tries := int(timeout.Seconds() / 2)
	if refusalOf(w.run) != nil {
		tries = 4 // the effect is not expected
	}
	script += fmt.Sprintf("tries=%d\n", tries)
	for _, o := range w.options {
		if o.prelude != "" {
			script += o.prelude + "\n"
		}
	}
	for _, o := range w.options {
		if o.inside != "" {
			script += fmt.Sprintf("{ %s; } || missing=\"$missing %s\"\n", o.inside, o.name)
		}
	}
	return w.expand(script + "hold running\n")
}
