package node_test

import (
	"context"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/storage/unpack"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

// The archive in testdata/v4 was written in a checkout of release 4, with this file and TestMain
// copied into it:
//
//	go test . -run StoredNode -write-fixture node.tar.gz
//
// It is never written again. A new format gets a directory of its own.
var writeFixture = flag.String("write-fixture", "", "write the fixture of an embedded node to this `file`")

// collectSignals is a workflow. In the fixture it has consumed the first signal, waits for the
// second, and has been sent the third early.
var collectSignals = task.Func("collect-signals", func(ctx context.Context, text string) (string, error) {
	for _, name := range []string{"first", "second", "third"} {
		signal, err := task.WaitSignal[string](ctx, name, name, 0)
		if err != nil {
			return "", err
		}
		text += " " + signal.Payload
	}
	return text, nil
})

type (
	greetingSpec   struct{ Text string }
	greetingStatus struct {
		Greeted []string // one for each task that was started
		Done    bool
	}
	greeting = controller.Object[greetingSpec, greetingStatus]
)

// reconcileGreeting runs one task for each text, and keeps it when it has ended.
func reconcileGreeting(o *greeting, p *controller.Pass) error {
	t, exists := p.Task(o.Spec.Text)
	switch {
	case !exists:
		p.Start(o.Spec.Text, "", launcher.Task{Task: offer.Task{
			Resources: resource.Must("cpus:0.1;mem:32"),
			Command:   &offer.Command{Shell: true, Value: "true"},
		}})
		o.Status.Greeted = append(o.Status.Greeted, o.Spec.Text)
		o.Status.Done = false
	case t.Ended:
		o.Status.Done = t.Result().Err() == nil
	}
	return nil
}

// A storedNode is an embedded node with a controller and a launcher.
type storedNode struct {
	t         *testing.T
	ctx       context.Context
	node      *meros.Node
	stop      func()
	jobs      *launcher.Launcher
	greetings *controller.Controller[greetingSpec, greetingStatus]
}

func storedConfig(dir string) meros.Config {
	return meros.Config{Dir: dir, Slave: slave.Config{
		Hostname:  "host-1",
		Resources: resource.Must("cpus:2;mem:1024;disk:1024;ports:[31000-31009]"),
	}}
}

func startStoredNode(t *testing.T, cfg meros.Config) *storedNode {
	return startStoredNodeWith(t, cfg, reconcileGreeting)
}

func startStoredNodeWith(t *testing.T, cfg meros.Config, reconcile func(*greeting, *controller.Pass) error) *storedNode {
	node, err := meros.New(cfg)
	require.NoError(t, err)
	const tenYears = 10 * 365 * 24 * time.Hour // the ended jobs of fixtures must not expire
	jobs, err := launcher.New(launcher.Config{Store: store.InCluster(), KeepFor: tenYears})
	require.NoError(t, err)
	require.NoError(t, node.Register("jobs", jobs.Serve))
	kind := controller.Kind[greetingSpec, greetingStatus]{Name: "greeting", Reconcile: reconcile}
	greetings, err := controller.New(kind, controller.Config{})
	require.NoError(t, err)
	require.NoError(t, node.Register(kind.Name, greetings.Serve))

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	ended := make(chan error, 1)
	go func() {
		defer cancel()
		ended <- node.Run(ctx)
	}()
	stop := sync.OnceFunc(func() {
		cancel()
		assert.NoError(t, <-ended)
	})
	t.Cleanup(stop)
	return &storedNode{t: t, ctx: ctx, node: node, stop: stop, jobs: jobs, greetings: greetings}
}

// greet sets the object's text, and returns the object once its task has succeeded.
func (n *storedNode) greet(text string) greeting {
	o, err := n.greetings.Apply(n.ctx, "door", greetingSpec{Text: text})
	require.NoError(n.t, err)
	for o, err = range n.greetings.Watch(n.ctx, o.Name) {
		require.NoError(n.t, err)
		if o.Observed == o.Generation && o.Status.Done {
			break
		}
	}
	return o
}

func (n *storedNode) signal(name, payload string) {
	require.NoError(n.t, n.jobs.SendSignal(n.ctx, "flow", job.Signal{Name: name, Payload: []byte(payload)}))
}

// writeStoredNode archives the directory of an idle node that still runs, as a power failure would
// leave it. A clean stop could start the frameworks' failover timeouts.
func writeStoredNode(t *testing.T, dir, archive string) {
	n := startStoredNode(t, storedConfig(dir))
	n.greet("hello")
	n.greet("hola")
	require.NoError(t, collectSignals.Submit(n.ctx, n.jobs, "flow", "zéro"))
	n.signal("first", `"un"`)
	testenv.Eventually(t, "the workflow waits for the second signal", func() bool {
		j, err := n.jobs.Inspect(n.ctx, "flow")
		return err == nil && strings.Contains(j.Why, "second")
	})
	n.signal("third", `"trois"`)
	archiveRunningNode(t, dir, archive)
}

func archiveRunningNode(t *testing.T, dir, archive string) {
	testenv.Eventually(t, "no file changes while tar reads it", func() bool {
		return exec.Command("tar", "-czf", archive, "-C", dir, "--numeric-owner", "--exclude=slave/run", ".").Run() == nil
	})
}

func unpackFixture(t *testing.T, name, dir string) {
	archive, err := os.Open(filepath.Join("testdata", name+".tar.gz"))
	require.NoError(t, err)
	defer archive.Close()
	root, err := os.OpenRoot(dir)
	require.NoError(t, err)
	defer root.Close()
	require.NoError(t, unpack.TarGzip(t.Context(), root, archive, unpack.Options{Rootfs: true, MaxRatio: 1 << 20}))
}

func TestStoredNode(t *testing.T) {
	t.Parallel()
	dir := testenv.WorkDir(t)
	if *writeFixture != "" {
		writeStoredNode(t, dir, *writeFixture)
		return
	}
	unpackFixture(t, "v4/node", dir)
	n := startStoredNode(t, storedConfig(dir))

	o, err := n.greetings.Get(n.ctx, "door")
	require.NoError(t, err)
	assert.Equal(t, "hola", o.Spec.Text)
	assert.EqualValues(t, 2, o.Generation)
	n.greet("hello") // its stored task must not run again
	assert.Equal(t, []string{"hello", "hola", "salut"}, n.greet("salut").Status.Greeted)

	n.signal("second", `"deux"`)
	result, err := collectSignals.Wait(n.ctx, n.jobs, "flow")
	require.NoError(t, err)
	assert.Equal(t, "zéro un deux trois", result)
}
