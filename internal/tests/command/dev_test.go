package command

import (
	"errors"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// awaitPage waits until a URL answers 200 with all of the texts.
func awaitPage(t *testing.T, url string, texts ...string) {
	t.Helper()
	testenv.Eventually(t, url+" shows "+strings.Join(texts, ", "), func() bool {
		resp, err := http.Get(url)
		if err != nil {
			return false
		}
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		for _, text := range texts {
			if !strings.Contains(string(body), text) {
				return false
			}
		}
		return resp.StatusCode == http.StatusOK
	})
}

func TestDevStartsMarathonAndChronos(t *testing.T) {
	t.Parallel()
	dir, at := folder(t), reservePorts(t, 4)
	dev := startNodeWithEnv(t, []string{"TMPDIR=" + dir}, dir, "dev", "dev", "--listen", at[0], "--slave-listen", at[1], "--marathon", at[2], "--chronos", at[3])
	testenv.Eventually(t, "it is ready", func() bool { return strings.Contains(dev.said(), "try: ") })
	for _, url := range []string{at[0] + "/ui/", at[2], at[3]} {
		require.Contains(t, dev.said(), " http://"+url+"\n")
	}
	awaitPage(t, "http://"+at[0]+"/ui/")
	awaitPage(t, "http://"+at[2]+"/v2/apps", `"apps"`)
	awaitPage(t, "http://"+at[3]+"/v1/scheduler/jobs", "[]")

	free := reservePorts(t, 2)
	for want, flags := range map[string][]string{
		"address already in use":       {"--marathon", at[2]},
		"must be a loopback address":   {"--marathon", "0.0.0.0:8080"},
		"--insecure-console":           {"--insecure-console", at[0]},
		"which names its slaves":       {"--demo", "--hostname", "a"},
		"must not be set with --demo":  {"--demo", "--work-dir", dir},
		"must be HOST:PORT with --dem": {"--demo", "--marathon", "none"},
	} {
		_, errs, code := runMeros(t, append([]string{"dev", "--listen", free[0], "--slave-listen", free[1]}, flags...)...)
		require.Equal(t, 2, code, errs)
		require.Contains(t, errs, want)
	}
	dev.signal(os.Interrupt)
	require.Zero(t, dev.exit())
}

// The published port is a proxy, which must not drop the part of a query that does not parse.
func TestDevConsole_KeepsAMalformedQuery(t *testing.T) {
	t.Parallel()
	dir, at := folder(t), reservePorts(t, 3)
	dev := startNodeWithEnv(t, []string{"TMPDIR=" + dir}, dir, "dev", "dev", "--listen", at[0], "--slave-listen", at[1], "--insecure-console", at[2])
	testenv.Eventually(t, "it is ready", func() bool { return strings.Contains(dev.said(), "try: ") })

	for _, target := range []string{"/operate?role=a;", "/ui/kill?id=50%"} {
		resp, err := http.Post("http://"+at[2]+target, "application/json", strings.NewReader("{}"))
		require.NoError(t, err)
		text, err := io.ReadAll(resp.Body)
		require.NoError(t, errors.Join(err, resp.Body.Close()))
		require.Equal(t, http.StatusBadRequest, resp.StatusCode, "%s: %s", target, text)
		require.Contains(t, string(text), "the query is not valid", target)
	}
	dev.signal(os.Interrupt)
	require.Zero(t, dev.exit())
}

// The banner sums up the slave's warnings about isolation, at any log level. meros slave logs them.
func TestDevBanner_Isolation(t *testing.T) {
	t.Parallel()
	const warning = `msg="tasks are isolated by" isolators=process,disk`
	for _, level := range []string{"debug", "info", "error"} {
		t.Run(level, func(t *testing.T) {
			dir, at := folder(t), reservePorts(t, 2)
			dev := startNodeWithEnv(t, []string{"TMPDIR=" + dir}, dir, "dev", "dev", "--listen", at[0], "--slave-listen", at[1],
				"--isolation", "process,disk", "--log-level", level)
			testenv.Eventually(t, "it is ready", func() bool { return strings.Contains(dev.said(), "try: ") })

			said := dev.said()
			require.Regexp(t, `\n  isolated  (user, )?disk space(, downloads)?\n`, said)
			require.Regexp(t, `\n +not isolated: cpu and memory, (user, )?processes, mounts(, downloads)?; .* meros doctor\n`, said)
			if level == "debug" {
				require.Contains(t, said, "level=DEBUG "+warning)
			} else {
				require.NotContains(t, said, warning)
				require.NotContains(t, said, "reduced confinement")
			}
			dev.signal(os.Interrupt)
			require.Zero(t, dev.exit())
		})
	}

	t.Run("slave", func(t *testing.T) {
		dir := folder(t)
		slave := startNode(t, dir, "slave", "slave", "--listen", "127.0.0.1:0", "--master", "127.0.0.1:1", "--work-dir", dir+"/work",
			"--isolation", "process,disk")
		testenv.Eventually(t, "it logs its isolators", func() bool { return strings.Contains(slave.said(), warning) })
	})
}

// The README's first command begins with the banner, not with warnings about what needs root.
func TestDevBanner_WithoutRoot(t *testing.T) {
	t.Parallel()
	dir, at := folder(t), reservePorts(t, 2)
	command := []string{binary, "dev", "--listen", at[0], "--slave-listen", at[1], "--marathon", "none", "--chronos", "none", "--discovery", "auto"}
	if os.Geteuid() == 0 {
		testenv.Programs(t, "setpriv")
		require.NoError(t, os.Chmod(dir, 0o777))
		command = append([]string{"setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"}, command...)
	}

	dev := launch(&node{t: t, name: "dev", path: command[0], args: command[1:], env: []string{"TMPDIR=" + dir, "HOME=" + dir}, log: dir + "/dev.log"})
	testenv.Eventually(t, "it is ready", func() bool { return strings.Contains(dev.said(), "try: ") })

	said := dev.said()
	require.Contains(t, said, "  names     off; ")
	require.NotContains(t, said, "cannot reach services by name")
	require.NotContains(t, said, "tasks are isolated by")
	require.NotContains(t, said, "hiding the user's files")
	dev.signal(os.Interrupt)
	require.Zero(t, dev.exit())
}

func TestDevDemo(t *testing.T) {
	t.Parallel()
	testenv.Integration(t)
	dir, at := folder(t), reservePorts(t, 4)
	dev := startNodeWithEnv(t, []string{"TMPDIR=" + dir}, dir, "dev", "dev", "--demo", "--listen", at[0], "--slave-listen", at[1], "--marathon", at[2], "--chronos", at[3])
	awaitPage(t, "http://"+at[0]+"/slaves", "demo-1", "demo-5")
	awaitPage(t, "http://"+at[2]+"/v2/apps/shop/web", `"tasksHealthy":3`)
	awaitPage(t, "http://"+at[3]+"/v1/scheduler/jobs", "extract", "report")
	awaitPage(t, "http://"+at[0]+"/tasks?limit=1000", "trial-1", "query-1")
	awaitPage(t, "http://"+at[0]+"/queue", "research/vision")
	awaitPage(t, "http://"+at[0]+"/ui/batch", "120 members", "exited with status 1", "Tries again", "Waits for another job", "Starts <time", "Every 5 minutes")
	awaitPage(t, "http://"+at[0]+"/ui/batchjob?id=sales-report-1:west", "of 90 · days of west")
	_, events := web{url: "http://" + at[0]}.call("GET", "/events?limit=10000", "")
	require.Contains(t, events, "framework subscribed")
	require.NotContains(t, events, "call refused")
	dev.signal(os.Interrupt)
	require.Zero(t, dev.exit())
	require.Empty(t, harness.ProcessesOf(dir+"/meros-dev-"))
}
