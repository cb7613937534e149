package marathoncore

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

var listSize = flag.Int("list-size", 8, "the length of the lists in TestListRequests")

// A bareWorld has none of the checks of a world, which visit every app after each step.
type bareWorld struct {
	t        testing.TB
	c        *Core
	now      time.Time
	launched []offer.TaskID
	killed   []offer.TaskID
	hosts    int
	answer   Answer
}

func newBareWorld(t testing.TB) *bareWorld {
	c, err := New(marathontypes.Config{Seed: 1, MinUptime: -1, Work: 100_000, Roles: []string{"*", "db"}})
	require.NoError(t, err)
	w := &bareWorld{t: t, c: c, now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
	w.step(Loaded{})
	return w
}

func (w *bareWorld) step(ev Event) {
	for todo := w.c.Step(w.now, ev, nil); len(todo) > 0; todo = todo[1:] {
		switch e := todo[0].(type) {
		case Commit:
			todo = w.c.Step(w.now, Committed{Token: e.Token}, todo)
		case Launch:
			w.launched = append(w.launched, e.Task.Task.ID)
		case Kill:
			w.killed = append(w.killed, offer.TaskID(e.Instance))
		case Answer:
			w.answer = e
		}
	}
}

func (w *bareWorld) try(r marathontypes.Request) *spec.Error {
	w.answer = Answer{Err: errLater}
	w.step(Asked{Request: r})
	return w.answer.Err
}

func (w *bareWorld) do(verb marathontypes.Verb, id, body string) {
	require.Nil(w.t, w.try(marathontypes.Request{Do: verb, ID: id, Body: []byte(body), Force: true}))
}

// start runs a launched instance on a host of its own.
func (w *bareWorld) start(id offer.TaskID) {
	w.hosts++
	host := fmt.Sprint("host", w.hosts)
	at := core.Placed{Task: id, Attempt: 1, Slave: offer.SlaveID(host), Hostname: host, Ports: []uint64{31000}}
	w.step(Told{Outcomes: []core.Outcome{{Kind: core.Launching, Task: id, Placed: at},
		{Kind: core.Changed, Task: id, Status: offer.Status{TaskID: id, State: offer.Running}}}})
}

// run starts the launched instances one by one.
func (w *bareWorld) run() (ids []string) {
	for n := 0; n < len(w.launched); n++ {
		w.start(w.launched[n])
		ids = append(ids, string(w.launched[n]))
	}
	w.launched = nil
	return ids
}

// listOf repeats a JSON value, and numbers each # in it.
func listOf(n int, value string) string {
	values := make([]string, n)
	for i := range values {
		values[i] = strings.ReplaceAll(value, "#", fmt.Sprintf("%05d", i))
	}
	return "[" + strings.Join(values, ",") + "]"
}

const stoppedApp = `{"id":"a#","cmd":"x","instances":0,"portDefinitions":[{"port":0}]}`

var listRequests = map[string]func(w *bareWorld, n int){
	"put apps": func(w *bareWorld, n int) {
		w.do(marathontypes.PutAll, "", listOf(n, stoppedApp))
		w.do(marathontypes.PatchAll, "", listOf(n, `{"id":"a#","cmd":"y"}`))
		require.Len(w.t, w.c.totals.ports, n)
	},
	"deploy apps": func(w *bareWorld, n int) {
		w.do(marathontypes.PutAll, "", listOf(n, `{"id":"a#","cmd":"x"}`))
		require.Len(w.t, w.run(), n)
		require.Empty(w.t, w.c.deployments)
	},
	"replace groups": func(w *bareWorld, n int) {
		w.do(marathontypes.PutGroup, "/g", `{"groups":`+listOf(n/2, `{"id":"old#","apps":[`+stoppedApp+`]}`)+`}`)
		w.do(marathontypes.PutGroup, "/g", `{"groups":`+listOf(n/2, `{"id":"new#"}`)+`}`)
		require.Zero(w.t, w.c.totals.apps)
	},
	"depend on a group": func(w *bareWorld, n int) {
		w.do(marathontypes.PutGroup, "/base", `{"apps":`+listOf(n, stoppedApp)+`}`)
		w.do(marathontypes.PutGroup, "/g", `{"groups":`+listOf(n/2, `{"id":"g#","dependencies":["/base"],"apps":[`+stoppedApp+`]}`)+`}`)
		require.Empty(w.t, w.answer.Result.Warnings)
	},
	"delete and roll back a group": func(w *bareWorld, n int) {
		w.do(marathontypes.PutGroup, "/g", `{"apps":`+listOf(n, stoppedApp)+`}`)
		version := w.answer.Result.Version
		w.do(marathontypes.DeleteGroup, "/g", "")
		w.do(marathontypes.PutGroup, "/g", fmt.Sprintf(`{"version":"%s"}`, version))
		require.Equal(w.t, n, w.c.totals.apps)
	},
	"cancel": func(w *bareWorld, n int) {
		w.do(marathontypes.PutGroup, "/g", `{"groups":`+listOf(n/2, `{"id":"g#","apps":[{"id":"a","cmd":"x"}]}`)+`}`)
		require.Nil(w.t, w.try(marathontypes.Request{Do: marathontypes.Cancel, ID: w.answer.Result.Deployment}))
		require.Zero(w.t, w.c.totals.apps)
	},
	"kill instances": func(w *bareWorld, n int) {
		w.do(marathontypes.Put, "/a", fmt.Sprintf(`{"cmd":"x","instances":%d}`, n))
		ids := w.run()
		require.Nil(w.t, w.try(marathontypes.Request{Do: marathontypes.KillInstances, Instances: append(ids, ids...)}))
		require.Len(w.t, w.answer.Result.Tasks, n)
	},
}

func TestListRequests(t *testing.T) {
	for name, request := range listRequests {
		t.Run(name, func(t *testing.T) { request(newBareWorld(t), *listSize) })
	}
}

// All other requests wait while one is served. The cost is the number of this package's statements
// that are executed, as a build for coverage counts them.
func TestListRequests_CostIsLinear(t *testing.T) {
	testenv.Programs(t, "go")
	dir := t.TempDir()
	program, profile := filepath.Join(dir, "counting.test"), filepath.Join(dir, "counts")
	out, err := exec.Command("go", "test", "-c", "-vet=off", "-covermode=count", "-o", program).CombinedOutput()
	require.NoError(t, err, "%s", out)

	statements := func(name string, size int) (sum int) {
		run := "-test.run=^TestListRequests$/^" + strings.ReplaceAll(name, " ", "_") + "$"
		out, err := exec.Command(program, run, "-test.coverprofile="+profile, "-list-size="+strconv.Itoa(size)).CombinedOutput()
		require.NoError(t, err, "%s", out)
		text, err := os.ReadFile(profile)
		require.NoError(t, err)

		_, blocks, _ := strings.Cut(string(text), "\n")
		for line := range strings.Lines(blocks) {
			var place string
			var length, times int
			_, err := fmt.Sscan(line, &place, &length, &times)
			require.NoError(t, err)
			sum += length * times
		}
		return sum
	}
	for name := range listRequests {
		short, long := statements(name, 250), statements(name, 1000)
		t.Logf("%s: %d and %d statements", name, short, long)
		assert.Greater(t, long, 3*short, name)
		assert.Less(t, long, short*9/2, "%s: four times the list takes %.1f times the statements", name, float64(long)/float64(short))
	}
}

func TestPutApps_TooManyAreRefusedBeforeTheyAreRead(t *testing.T) {
	w := newBareWorld(t)
	err := w.try(marathontypes.Request{Do: marathontypes.PutAll, Body: []byte(listOf(5000, `{"id":"a#","instances":-1}`))})
	require.NotNil(t, err)
	assert.Equal(t, 422, err.Status)
	assert.Contains(t, err.Error(), "creates 5000 apps at once, must be at most 4096")

	// The count must not tell a client which of another's apps exist.
	denied := Errorf(403, "denied")
	err = w.try(marathontypes.Request{Do: marathontypes.PutAll, Body: []byte(listOf(5000, stoppedApp)), Authorize: func(marathontypes.Claim) *spec.Error { return denied }})
	assert.Equal(t, 403, err.Status)
}

func TestPutApps_UnchangedOnesDoNotCount(t *testing.T) {
	testenv.Integration(t) // slow
	w := newBareWorld(t)
	w.do(marathontypes.PutAll, "", listOf(200, stoppedApp))
	w.do(marathontypes.PutAll, "", listOf(kvtable.MaxChanges+100, stoppedApp))
	assert.Equal(t, kvtable.MaxChanges+100, w.c.totals.apps)
}
