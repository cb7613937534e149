//go:build integration

package exits

import (
	"context"
	"fmt"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A kind of work is a column of the table. All have default settings.
type kind struct {
	name, title string
	tasks       int
	begin       func(c *cluster) progress
}

// A progress says whether a service runs or a job has succeeded, or else which error its user got.
type progress func() (ok bool, err error)

var kinds = []kind{
	{"app", "app", 1, service("app", 1, `{id: /app, cmd: serve app}`)},
	{"pod", "pod", 2, service("pod", 2, `{id: /pod, containers: [
		{name: a, exec: {command: {shell: serve pod}}, resources: {cpus: 0.1, mem: 32}},
		{name: b, exec: {command: {shell: serve pod}}, resources: {cpus: 0.1, mem: 32}}]}`)},
	{"volume", "app with a volume", 1, service("volume", 1, appWithVolume("volume", ""))},
	{"cron", "cron run", 1, cronRun},
	{"batch", "batch job", 1, command("submit --wait -- work batch")},
	{"gang", "gang", 2, command("submit --wait --count 2 -- work gang")},
	{"call", "call", 1, call("call", step)},
	{"warm", "warm call", 1, call("warm", step.With(task.Options{Warm: true}))},
	{"workflow", "workflow", 1, call("workflow", workflow)},
	{"object", "object", 1, service("object", 1, `{kind: daemon, name: object, spec: {}}`)},
	{"run", "`meros run`", 1, command("run -- work run")},
}

func appWithVolume(name, constraint string) string {
	return fmt.Sprintf(`{id: /data/%s, role: data, cmd: serve %[1]s, constraints: [%s],
		container: {type: MESOS, volumes: [{containerPath: data, mode: RW, persistent: {size: 16}}]}}`, name, constraint)
}

func service(name string, tasks int, definition string) func(*cluster) progress {
	return func(c *cluster) progress {
		c.apply(definition)
		return func() (bool, error) { return c.running(name) == tasks, nil }
	}
}

// cronRun has succeeded once its dependent job has started.
func cronRun(c *cluster) progress {
	c.apply(`[{name: export, command: work cron, schedule: R//P1D, lease: "` + c.cronLease + `"},
		{name: report, command: work dependent, parents: [export]}]`)
	return func() (bool, error) { return len(c.startsOf("dependent")) == 1, nil }
}

func command(line string) func(*cluster) progress {
	return func(c *cluster) progress {
		return inBackground(func() error {
			if out, err := c.try("", line); err != nil {
				return fmt.Errorf("%s%w", out, err)
			}
			return nil
		})
	}
}

func call(name string, f *task.Function[string, bool]) func(*cluster) progress {
	return func(c *cluster) progress {
		require.NoError(c.t, f.Submit(c.t.Context(), c.queue, name, name))
		return inBackground(func() error {
			_, err := f.Wait(c.t.Context(), c.queue, name)
			return err
		})
	}
}

func inBackground(wait func() error) progress {
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		err = wait()
	}()
	return func() (bool, error) {
		select {
		case <-done:
			return err == nil, err
		default:
			return false, nil
		}
	}
}

var (
	step      = task.Func("step", func(ctx context.Context, kind string) (bool, error) { return true, work(ctx, kind) })
	workflow  = task.Func("workflow", func(ctx context.Context, kind string) (bool, error) { return step.Start(ctx, "only", kind).Wait() })
	functions = task.Funcs(step, workflow)
)

type daemonSpec struct {
	Endless bool
	Copies  int    // makes it a set of replicas
	Secret  string // that its tasks use
}

// daemon starts one task, and leaves its retries to the launcher.
var daemon = controller.Kind[daemonSpec, struct{}]{Name: "daemon",
	Reconcile: func(o *controller.Object[daemonSpec, struct{}], p *controller.Pass) error {
		t := launcher.Task{Task: offer.Task{Command: &offer.Command{Shell: true, Value: "serve " + o.Name},
			Resources: resource.Must("cpus:0.1;mem:32"), Endless: o.Spec.Endless}}
		if o.Spec.Secret != "" {
			t.Task.Secrets = []offer.SecretRef{{Name: o.Spec.Secret, Variable: "SECRET"}}
		}
		if o.Spec.Copies > 0 {
			p.Replicas("copies", controller.Replicas{Task: t, Count: o.Spec.Copies})
		} else {
			p.Start("main", "1", t)
		}
		return nil
	}}
