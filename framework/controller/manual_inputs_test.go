package controller_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

const (
	command = controller.Value[string]("command")
	restart = controller.Event[struct{}]("restart")
)

func reconcileTwin(o *controller.Object[struct{}, int], p *controller.Pass) error {
	if _, ok := restart.Take(p); ok {
		p.Stop("main")
		o.Status++
	}
	if line, _, ok := command.Get(p); ok {
		p.Start("main", "", launcher.Task{Task: offer.Task{
			Command:   &offer.Command{Shell: true, Value: line},
			Resources: resource.Must("cpus:0.1;mem:32"),
			Endless:   true,
		}})
	}
	return nil
}

func twinKind(daemons *controller.Controller[Spec, Status]) controller.Kind[struct{}, int] {
	kind := controller.Kind[struct{}, int]{Name: "twin", Reconcile: reconcileTwin, Inputs: []controller.Input{command, restart}}
	kind.Lead = func(ctx context.Context, twins *controller.Controller[struct{}, int]) error {
		for daemon, err := range daemons.Watch(ctx, "") {
			if err != nil {
				return err
			}
			if daemon.Deleted {
				continue
			}
			if _, err := twins.Apply(ctx, daemon.Name, struct{}{}); err != nil {
				return err
			}
			if err := command.Set(ctx, twins, daemon.Name, daemon.Spec.Command); err != nil {
				return err
			}
		}
		return nil
	}
	return kind
}

func copyOutput(ctx context.Context, node *meros.Node, log offer.LogRef, w io.Writer) error {
	masters, err := meros.NewClient(node)
	if err != nil {
		return err
	}
	defer masters.Close()
	return masters.Log(ctx, log, w, client.OutputOptions{Tail: 1000})
}

func TestManual_OneKindFollowsAnother(t *testing.T) {
	t.Parallel()
	node := clustertest.Start(t, clustertest.Config{}).Node(0)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	daemons, err := controller.New(controller.Kind[Spec, Status]{Name: "daemon", Reconcile: reconcile}, controller.Config{})
	require.NoError(t, err)
	twins, err := controller.New(twinKind(daemons), controller.Config{})
	require.NoError(t, err)
	require.NoError(t, errors.Join(node.Register("daemon", daemons.Serve), node.Register("twin", twins.Serve)))
	_, err = daemons.Apply(ctx, "a", Spec{Command: "echo hello; exec sleep 600"})
	require.NoError(t, err)
	var last offer.TaskID
	newTaskPrints := func() bool {
		tasks, _ := twins.Tasks(ctx, "a")
		if len(tasks) == 0 || tasks[0].ID == last {
			return false
		}
		var out strings.Builder
		if copyOutput(ctx, node, offer.LogRef{Task: tasks[0].ID}, &out) != nil || out.String() != "hello\n" {
			return false
		}
		last = tasks[0].ID
		return true
	}
	testenv.Eventually(t, "the twin runs", newTaskPrints)
	require.NoError(t, restart.Send(ctx, twins, "a", "", struct{}{}))
	testenv.Eventually(t, "it is restarted", newTaskPrints)
}

func TestCancel_KeepsTheStoredLog(t *testing.T) {
	t.Parallel()
	node, ctx := clustertest.Start(t, clustertest.Config{}).Node(0), t.Context()
	type spec struct{ Cancel, Stop bool }
	reconcile := func(o *controller.Object[spec, offer.LogRef], p *controller.Pass) error {
		p.Start("main", "", launcher.Task{Task: offer.Task{Resources: resource.Must("cpus:0.1;mem:32"), Files: &offer.Files{Logs: true},
			Command: &offer.Command{Shell: true, Value: "echo hello; exec sleep 600"}}})
		if task, ok := p.Task("main"); ok {
			o.Status = task.Log()
		}
		if o.Spec.Cancel {
			p.Cancel("main")
		}
		if o.Spec.Stop {
			p.Stop("main")
		}
		return nil
	}
	builds, err := controller.New(controller.Kind[spec, offer.LogRef]{Name: "build", Reconcile: reconcile}, controller.Config{})
	require.NoError(t, err)
	require.NoError(t, node.Register("build", builds.Serve))
	apply := func(name string, s spec, wantTasks int, wantStored bool) {
		_, err := builds.Apply(ctx, name, s)
		require.NoError(t, err)
		testenv.Eventually(t, "the log is readable", func() bool {
			o, _ := builds.Get(ctx, name)
			tasks, _ := builds.Tasks(ctx, name)
			var out strings.Builder
			settled := len(tasks) == wantTasks && (o.Status.Stored != "") == wantStored
			return settled && copyOutput(ctx, node, o.Status, &out) == nil && out.String() == "hello\n"
		})
	}
	for _, name := range []string{"stopped", "deleted"} {
		apply(name, spec{}, 1, false)
		apply(name, spec{Cancel: true}, 1, true)
	}
	apply("stopped", spec{Cancel: true, Stop: true}, 0, true)
	require.NoError(t, builds.Delete(ctx, "deleted", controller.DeleteOptions{}))
	testenv.Eventually(t, "the object is gone", func() bool {
		_, err := builds.Get(ctx, "deleted")
		return errors.Is(err, controller.ErrNotFound)
	})
}

func withCache(t *launcher.Task, repo, lastHost string) {
	t.Task.Volumes = []offer.Volume{{Shared: "cache-" + repo, ContainerPath: "cache"}}
	if lastHost != "" {
		t.Preferences = []launcher.Constraint{{Field: launcher.FieldHostname, Op: launcher.Is, Value: lastHost}}
	}
}

func TestManual_ACacheOutlivesItsTask(t *testing.T) {
	testenv.Root(t)
	t.Parallel()
	withMounts := func(_ int, cfg *meros.Config) { cfg.Slave.Isolators = []string{"process", "namespace"} }
	node := clustertest.Start(t, clustertest.Config{Configure: withMounts}).Node(0)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	type spec struct{ Command, LastHost string }
	type status struct{ Host, Failure string }
	reconcile := func(o *controller.Object[spec, status], p *controller.Pass) error {
		build := launcher.Task{Task: offer.Task{Resources: resource.Must("cpus:0.1;mem:32"), Command: &offer.Command{Shell: true, Value: o.Spec.Command}}}
		withCache(&build, "web", o.Spec.LastHost)
		p.Start("build", "", build)
		if task, _ := p.Task("build"); task.Ended {
			o.Status = status{task.At.Hostname, fmt.Sprint(task.Result().Err())}
		}
		return nil
	}
	builds, err := controller.New(controller.Kind[spec, status]{Name: "build", Reconcile: reconcile}, controller.Config{})
	require.NoError(t, err)
	require.NoError(t, node.Register("build", builds.Serve))

	var last status
	for i, command := range []string{"touch cache/object", "test -f cache/object"} {
		name := fmt.Sprint("build-", i)
		_, err := builds.Apply(ctx, name, spec{command, last.Host})
		require.NoError(t, err)
		for o, err := range builds.Watch(ctx, name) {
			require.NoError(t, err)
			if last = o.Status; last.Failure != "" {
				break
			}
		}
		require.Equal(t, "<nil>", last.Failure)
	}
}
