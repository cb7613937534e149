//go:build integration

package slips

import (
	"flag"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

var only = flag.String("request", "", "try only the valid requests that contain this text")

// subscriberURL takes Marathon's events. It is the only real socket.
var subscriberURL string

func TestMain(m *testing.M) {
	// These save processor time.
	runtime.GOMAXPROCS(1)
	debug.SetGCPercent(800)

	subscriber := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Connection", "close") // an idle connection would stop virtual time
	}))
	defer subscriber.Close()
	subscriberURL = subscriber.URL
	m.Run()
}

// The marks before a valid request.
const (
	visible  = "+" // it changes something that the probes see
	unseen   = "~" // it succeeds, and changes nothing that they see
	unserved = "!" // it needs a peer or a credential that the world lacks, and fails
)

// readLines returns the lines of a file that are not comments.
func readLines(t *testing.T, name string) []string {
	text, err := os.ReadFile(name)
	require.NoError(t, err)
	return slices.DeleteFunc(strings.Split(string(text), "\n"), func(line string) bool { return line == "" || line[0] == '#' })
}

// requests returns the marked lines of an API's file.
func (a *api) requests(t *testing.T) []string {
	return readLines(t, "testdata/"+strings.TrimSuffix(a.name, "-batch")+".txt")
}

type outcome struct {
	status  int
	answer  string
	changes []string
}

// try sends each request to a world that no other has changed.
func try(t *testing.T, a *api, via forwarder, requests []request) (outcomes []outcome) {
	for len(outcomes) < len(requests) {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, a, via)
			before := w.observe()
			for _, r := range requests[len(outcomes):] {
				status, answer := w.sendVia(r)
				settle()
				changed := changes(before, w.observe())
				outcomes = append(outcomes, outcome{status, answer, changed})
				if len(changed) > 0 {
					return
				}
			}
		})
	}
	return outcomes
}

func TestSlips(t *testing.T) {
	testenv.Integration(t)
	for _, a := range apis {
		t.Run(a.name, func(t *testing.T) {
			for _, line := range a.requests(t) {
				mark, text, _ := strings.Cut(line, " ")
				if valid := parseRequest(text); strings.Contains(text, *only) {
					t.Run(strings.ReplaceAll(valid.method+valid.path, "/", " "), func(t *testing.T) { checkSlips(t, a, mark, valid) })
				}
			}
		})
	}
}

func checkSlips(t *testing.T, a *api, mark string, valid request) {
	slips := valid.slips()
	requests := append(slips, valid)
	outcomes := try(t, a, direct, requests)
	meant := outcomes[len(slips)]
	t.Logf("%d slips", len(slips))
	switch {
	case meant.status >= 300 && mark != unserved:
		t.Fatalf("%v is refused: %d %.300s", valid, meant.status, meant.answer)
	case meant.status < 300 && mark == unserved, (len(meant.changes) > 0) != (mark == visible):
		t.Fatalf("%v has the wrong mark: %d %q", valid, meant.status, meant.changes)
	}

	for n, slip := range slips {
		o := outcomes[n]
		switch {
		case slip.malformed && !refusesQuery(a, o):
			t.Errorf("%v is not refused for its query: %d %.200s", slip, o.status, o.answer)
		case (slip.dryRun || o.status >= 300) && len(o.changes) > 0:
			t.Errorf("%v: %d, and yet it %q", slip, o.status, o.changes)
		case slip.dryRun && mark != visible && !refusesDryRun(o) && !servedDryRun.MatchString(slip.target()):
			t.Errorf("%v is not refused for its dry run: %d %.200s", slip, o.status, o.answer)
		}
		if more := excess(o.changes, meant.changes); !slip.dryRun && len(more) > 0 && !excused(t, slip, more) {
			t.Errorf("%v\n\ta slip of %v\n\talso %q", slip, valid, more)
		}
	}

	for _, via := range a.forwarders {
		checkForwarder(t, a, via, requests, outcomes)
	}
}

var (
	aboutDryRun  = regexp.MustCompile(`(?i)dry.?run|body would be ignored`)
	servedDryRun = regexp.MustCompile(`^/v2/plan/|^/v1/objects/\w+\?.*dry_run=true`)
)

func refusesDryRun(o outcome) bool { return o.status == 400 && aboutDryRun.MatchString(o.answer) }

// refusesQuery accepts any refusal of a slave, which looks for the volume or the session first.
func refusesQuery(a *api, o outcome) bool {
	return o.status == http.StatusBadRequest || a.name == "slave" && o.status > http.StatusBadRequest
}

// excess leaves out additions: to create something under a misspelt name is another valid request.
func excess(done, meant []string) []string {
	more := slices.DeleteFunc(slices.Clone(done), func(c string) bool { return strings.HasPrefix(c, "adds ") })
	for _, c := range meant {
		lesser := strings.Replace(c, "removes ", "changes ", 1)
		if n := max(slices.Index(more, c), slices.Index(more, lesser)); n >= 0 {
			more = slices.Delete(more, n, n+1)
		}
	}
	return more
}

func excused(t *testing.T, slip request, more []string) bool {
	exceptions := readLines(t, "testdata/exceptions.txt")
	harmsVolume := slices.ContainsFunc(more, func(c string) bool { return strings.Contains(c, "/volumes") })
	return !harmsVolume && slices.Contains(exceptions, slip.String())
}

func TestEveryRouteHasARequest(t *testing.T) {
	testenv.Integration(t)
	routes := readLines(t, "../command/testdata/surface.txt")
	for _, name := range []string{"launcher", "controller"} { // which the surface does not list
		source := strings.Join(readLines(t, "../../../framework/"+name+"/http.go"), "\n")
		found := regexp.MustCompile(`"([A-Z]+ /v1/\S+)"`).FindAllStringSubmatch(source, -1)
		require.NotEmpty(t, found)
		for _, match := range found {
			routes = append(routes, "route "+name+" "+match[1])
		}
	}

	var tried []string
	for _, a := range apis {
		for _, line := range a.requests(t) {
			r := parseRequest(line[len(visible+" "):])
			server, _, _ := strings.Cut(a.name, "-")
			tried = append(tried, "route "+server+" "+r.method+" "+r.path)
		}
	}
	for _, route := range routes {
		relayed := strings.Contains(route, " /frameworks/{id}/api/") // as it is, to one of the other APIs
		if words := strings.Fields(route); words[0] == "route" && words[2] != "GET" && !relayed {
			pattern := regexp.MustCompile(`\{\w+\.\.\.\}`).ReplaceAllString(route, ".+")
			pattern = regexp.MustCompile(`\bx\b|\{\w+\}`).ReplaceAllString(pattern, "[^/]+")
			assert.True(t, slices.ContainsFunc(tried, regexp.MustCompile("^"+pattern+"$").MatchString), "%s needs a line in testdata", route)
		}
	}
}
