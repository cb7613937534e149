package command

import (
	"encoding/json"
	"flag"
	"io"
	"net/http"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/cli"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// surfaceFile lists the flags, routes and metric names that users rely on. A line that goes must
// be in .ci/breaks.txt. -grow-surface adds the flags and metrics that are new; routes are added by hand.
const surfaceFile = "testdata/surface.txt"

var growSurface = flag.Bool("grow-surface", false, "add new flags and metrics to "+surfaceFile)

func TestSurfaceOnlyGrows(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile(surfaceFile)
	require.NoError(t, err)
	golden := strings.Split(strings.TrimSpace(string(text)), "\n")

	c := startCluster(t, 1, 1)
	_, apps := c.serve("marathon")
	_, jobs := c.serve("chronos")
	servers := map[string]web{"master": {url: "http://" + c.seeds}, "marathon": apps, "chronos": jobs,
		"slave": {url: "http://" + c.slaves[0].args[2]}}
	// Some metrics appear only once there is something to count.
	apps.gets(t, 201, http.MethodPost, "/v2/apps", `{"id":"/a","cmd":"sleep 1000","cpus":0.1,"mem":32,"portDefinitions":[]}`)
	jobs.gets(t, 204, http.MethodPost, "/v1/scheduler/iso8601", `{"name":"b","schedule":"R1//PT1H","command":"true","cpus":0.1,"mem":32,"disk":1}`)
	testenv.Eventually(t, "the app runs and the job has run", func() bool {
		_, job := jobs.call(http.MethodGet, "/v1/scheduler/job/b", "")
		return c.running("a") == 1 && strings.Contains(job, `"successCount":1`)
	})
	_, errs, code := runMeros(t, c.args("quota", "web", "--guarantee", "cpus:0.1", "--limit", "cpus:1")...)
	require.Zero(t, code, errs)

	flags := allFlags()
	var found, missing []string
	defer func() { assert.Empty(t, missing, "these were released and are gone") }()
	testenv.Eventually(t, "every released flag and metric is there", func() bool {
		found = slices.Clone(flags)
		for name, server := range servers {
			found = append(found, metricsOf(t, name, server)...)
		}
		missing = slices.DeleteFunc(slices.Clone(golden), func(line string) bool {
			return strings.HasPrefix(line, "route ") || slices.Contains(found, line) || linuxOnly(line)
		})
		return len(missing) == 0
	})
	if *growSurface {
		all := slices.Compact(slices.Sorted(slices.Values(append(found, golden...))))
		require.NoError(t, os.WriteFile(surfaceFile, []byte(strings.Join(all, "\n")+"\n"), 0o644))
	} else {
		for _, line := range flags {
			assert.True(t, slices.Contains(golden, line), "%q is new: add it with -grow-surface", line)
		}
	}

	apps.gets(t, 200, http.MethodDelete, "/v2/apps/a?force=true", "")
	testenv.Eventually(t, "the app has ended", func() bool { return c.running("a") == 0 })
	for name, server := range servers {
		require.False(t, hasRoute(t, server, "GET", "/v2/no/such/route"), name)
	}
	const abdicate = "route marathon DELETE /v2/leader" // goes last: it ends Marathon's session
	require.Contains(t, golden, abdicate)
	for _, line := range append(slices.DeleteFunc(golden, func(line string) bool { return line == abdicate }), abdicate) {
		if words := strings.Fields(line); words[0] == "route" && !hasRoute(t, servers[words[1]], words[2], words[3]) {
			missing = append(missing, line)
		}
	}
}

// linuxOnly reports whether line is a metric that is read from /proc, on a system without it.
func linuxOnly(line string) bool {
	return runtime.GOOS != "linux" && (strings.Contains(line, " system/") || strings.Contains(line, "_system_"))
}

// allFlags lists the visible flags of every command.
func allFlags() (lines []string) {
	cmdutil.EachCommand(cli.NewRoot(), func(cmd *cobra.Command) {
		if !cmd.IsAvailableCommand() {
			return
		}
		cmd.InitDefaultHelpFlag()
		cmd.InitDefaultVersionFlag()
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Hidden {
				return
			}
			lines = append(lines, "flag "+cmd.CommandPath()+" --"+f.Name)
			if f.Shorthand != "" {
				lines = append(lines, "flag "+cmd.CommandPath()+" -"+f.Shorthand)
			}
		})
	})
	return lines
}

// metricsOf lists the names that a server exports, except those of the Go runtime.
func metricsOf(t *testing.T, name string, server web) (lines []string) {
	add := func(metric string) {
		if !strings.HasPrefix(metric, "go_") && !strings.HasPrefix(metric, "process_") {
			lines = append(lines, "metric "+name+" "+metric)
		}
	}
	paths := []string{"/metrics", "/metrics/snapshot"}
	if name == "marathon" || name == "chronos" {
		paths[1] = "/metrics/prometheus"
	}
	for _, path := range paths {
		body := server.gets(t, 200, http.MethodGet, path, "")
		var values map[string]any
		if json.Unmarshal([]byte(body), &values) != nil {
			for _, m := range regexp.MustCompile(`(?m)^# TYPE (\S+)`).FindAllStringSubmatch(body, -1) {
				add(m[1])
			}
		}
		for key, value := range values {
			group, nested := value.(map[string]any)
			for member := range group {
				add(key + ":" + member)
			}
			if !nested {
				add(key)
			}
		}
	}
	return lines
}

// hasRoute reports whether a handler answers, even with an error about the request.
func hasRoute(t *testing.T, server web, method, path string) bool {
	req, err := http.NewRequestWithContext(t.Context(), method, server.url+path, nil)
	require.NoError(t, err)
	if path == "/v2/events" {
		req.Header.Set("Accept", "text/event-stream")
	}
	resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
	require.NoError(t, err, "%s %s", method, path)
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusNotFound {
		return resp.StatusCode != http.StatusMethodNotAllowed
	}
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return !strings.Contains(string(body), "404 page not found") && !strings.Contains(string(body), "There is nothing at")
}
