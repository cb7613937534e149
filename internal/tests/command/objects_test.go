package command

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/service"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

const objectsPage = "docs/controllers.md#Objects on the command line"

type daemonSpec struct {
	Command string `json:"command"`
	Count   int    `json:"count,omitzero"`
	Version int    `json:"version,omitzero"`
	Once    bool   `json:"once,omitzero"`
}

// serveKind runs a controller on a node that is neither master nor slave.
func serveKind(t *testing.T, c *appsCluster, kind string, serve service.Func) *meros.Node {
	n, err := meros.New(meros.Config{Dir: t.TempDir(), NoMaster: true, NoSlave: true, Masters: []string{c.seeds}})
	require.NoError(t, err)
	require.NoError(t, n.Register(kind, serve))
	ended := make(chan error, 1)
	go func() { ended <- n.Run(t.Context()) }()
	t.Cleanup(func() { assert.NoError(t, <-ended) })
	return n
}

// TestObjects runs the commands of objectsPage, against a controller that no master serves.
func TestObjects(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c := &appsCluster{cluster: startCluster(t, 1, 1)}
	inputs := []controller.Input{controller.Value[int]("load"), controller.Event[string]("restart")}
	daemons, err := controller.New(controller.Kind[daemonSpec, string]{Name: "daemon", Inputs: inputs, Reconcile: func(o *controller.Object[daemonSpec, string], p *controller.Pass) error {
		if o.Spec.Command == "" {
			return errors.New("<b>no command")
		}
		o.Status = "seen"
		p.Start("main", "", launcher.Task{Task: offer.Task{Endless: !o.Spec.Once, Resources: resource.Must("cpus:0.1;mem:32"),
			Command: &offer.Command{Shell: true, Value: o.Spec.Command}}})
		return nil
	}}, controller.Config{})
	require.NoError(t, err)
	n := serveKind(t, c, "daemon", daemons.Serve)
	await := func(line, text string) {
		testenv.Eventually(t, line, func() bool { return strings.Contains(c.sh(0, line+" || true"), text) })
	}
	await("meros get daemon", "NAME")

	c.write("clock.yaml", regexp.MustCompile("(?s)```yaml\n(.*?)```").FindStringSubmatch(manualText(t, objectsPage))[1])
	want := []string{"^object daemon/clock: would be created\n$", "clock: created\n.*saved as generation 1", `clock +reconciled +1/1 +1 .*"seen"`,
		"value load: created", "event restart: sent",
		`(?s)Spec: +{"command".*Label: +team=ops\nValue: +load 120.*Event: +restart "stuck".*main +ready +daemon~clock~main`, `main\S* \| tick`, "no task waits: 1 of 1", "object daemon/clock: deleted\n$"}
	lines := commandsOf(t, objectsPage)
	require.Len(t, lines, len(want))
	for i, line := range lines {
		assert.Regexp(t, want[i], c.sh(0, line))
		if i == 1 {
			await("meros logs clock", "tick")
			await("meros get daemon", "1/1")
		}
	}

	for command, want := range map[string]string{"true": "no task waits: 0 of 0", "false": "0 of 1 tasks ready; main has ended and is not retried: TASK_FAILED"} {
		c.write("o.yaml", "kind: daemon\nname: once\nspec: {once: true, command: '"+command+"'}")
		c.sh(0, "meros apply o.yaml")
		await("meros explain daemon/once", want)
		assert.Contains(t, c.sh(0, "meros get daemon once --json > o.json && meros apply o.json"), "unchanged")
		c.sh(0, "meros delete daemon once")
	}

	const head, apply = "kind: Daemon\nname: Web\n", "meros apply o.yaml"
	for _, step := range []struct {
		file, line string
		code       int
		want       string
	}{
		{head + "spec:\n  version: 1\n  comand: x", apply + " clock.yaml", 1, `o.yaml:5: object daemon/web: spec: unknown field "comand"`},
		{head + "spec:\n  version: x", apply, 1, `o.yaml:4: .*spec.version`},
		{head + "spec: {}\nlables: {}", apply, 1, `o.yaml:4: .*unknown field "lables"`},
		{head + "spec: {}", apply + " o.yaml", 1, "is already defined"},
		{"kind: app\nname: a\nspec: {}", apply, 1, "is reserved"},
		{"kind: daemon\nname: ../a\nspec: {}", apply, 1, "o.yaml:2: name .* is not valid"},
		{"kind: daemon\nname: 12\nspec: {}", apply, 1, "o.yaml:2: name 12: is not text"},
		{"name: a\nspec: {}", apply, 1, "kind: is missing"},
		{"", "meros logs daemon/none", 1, "no object, app"},
		{"kind: demon\nname: a\nspec: {}", apply, 1, "known kinds: daemon"},
		{"", "meros get daemon --json", 0, `^\[\]`},
		{head + "spec: {}", apply, 1, "(?s)no command.*its passes fail"},
		{head + "spec: {}", apply + " --timeout 50ms", 1, "(?s)unchanged.*not finished after 50ms"},
		{"", "meros explain object:daemon/web", 0, "failing: .*no command"},
		{head + "spec: {version: 2}", apply + " --dry-run", 0, `spec/version: \(none\) -> 2`},
		{head + "spec: {command: exec sleep 600}", apply, 0, "(?s)updated.*saved as generation 2"},
		{head + "spec: {command: exec sleep 600}\nlabels: {a: b}", apply + " --dry-run", 0, `labels.*\(none\) -> .*b`},
		{"", "meros get daemon --label a=b --json", 0, `^\[\]`},
		{"", "meros set daemon/web load high", 1, `value load "high": .*a whole number`},
		{"", "meros set daemon/web load 1 --json", 0, `(?s)^{.*"result": "created"`},
		{"", "meros send daemon/web restart now --json", 0, `(?s)^{.*"result": "`},
		{"", "meros set web load 1", 2, "allowed: KIND/NAME"},
		{"", "meros send daemon/web restart '{'", 2, "allowed: JSON"},
		{"", "meros send daemon/web stop", 1, "allowed: restart"},
		{"", "meros kill daemon/web", 2, "meros delete daemon/web"},
		{"", "meros delete daemon we --yes", 1, "does not exist"},
		{"", "meros delete daem web --yes", 1, "no running controller"},
		{"", "meros delete daemon", 2, "expected KIND NAME"},
		{"", "meros delete other web --controller http://" + n.Addr() + "/service/daemon", 1, `serves the kind "daemon"`},
		{"", "meros delete daemon/web", 0, "deleted"},
		{"", "meros status object:daemon/web", 1, "no such object"},
	} {
		c.write("o.yaml", step.file)
		assert.Regexp(t, step.want, c.sh(step.code, step.line), step.file)
	}
}

type archiveSpec struct {
	Places []string `json:"places"`
}

// The manual's commands end a deletion whose clean-up fails because of a typing error in the spec.
func TestObjects_CorrectAFailingDeletion(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c := &appsCluster{cluster: startCluster(t, 1, 0)}
	var cleaned atomic.Value
	archives, err := controller.New(controller.Kind[archiveSpec, int]{Name: "archive",
		Reconcile: func(*controller.Object[archiveSpec, int], *controller.Pass) error { return nil },
		Finalize: func(o *controller.Object[archiveSpec, int], _ *controller.Pass) (bool, error) {
			for _, place := range o.Spec.Places {
				if !strings.HasPrefix(place, "s3://") {
					return false, fmt.Errorf("%s is no bucket", place)
				}
			}
			cleaned.Store(o.Spec.Places)
			return true, nil
		}}, controller.Config{})
	require.NoError(t, err)
	serveKind(t, c, "archive", archives.Serve)
	await := func(line, text string) {
		testenv.Eventually(t, line, func() bool { return strings.Contains(c.sh(0, line+" || true"), text) })
	}
	await("meros get archive", "NAME")

	c.write("wrong.json", `{"kind": "archive", "name": "old", "spec": {"places": ["s3:/archive"]}}`)
	c.write("corrected.json", `{"kind": "archive", "name": "old", "spec": {"places": ["s3://archive"]}}`)
	c.sh(0, "meros apply wrong.json && meros delete archive old --yes --detach")
	await("meros status", "object-failing")
	assert.Contains(t, c.sh(1, "meros apply corrected.json"), "`meros get archive old --json`")
	assert.Contains(t, c.sh(1, "meros get archive old --json | meros apply -"), "its passes fail")

	var printed string
	for _, line := range commandsOf(t, "docs/controllers.md#Deletion") {
		printed = c.sh(0, line)
	}
	assert.Regexp(t, "(?s)updated.*archive/old: deleted\n$", printed)
	assert.Equal(t, []string{"s3://archive"}, cleaned.Load())
	assert.Regexp(t, `^\[\]`, c.sh(0, "meros get archive --json"))
}
