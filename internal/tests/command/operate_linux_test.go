//go:build integration

package command

import (
	"net/http"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/cli/server"
	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestAnOperatorDrainsSlavesAndSaysWhatRolesGet(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c := startCluster(t, 1, 1)
	do := func(code int, why string, command string, args ...string) string {
		t.Helper()
		out, errs, got := runMeros(t, c.args(command, args...)...)
		require.Equal(t, code, got, "%s %v: %s", command, args, errs)
		require.Contains(t, errs, why)
		return out
	}
	state := func(want string) {
		t.Helper()
		testenv.Eventually(t, "the slave is "+want, func() bool {
			return slices.ContainsFunc(c.members(), func(m server.MemberRow) bool { return m.Role == "slave" && m.State == want })
		})
	}

	job, _ := c.task("echo ready; exec sleep 1000")
	slave := c.tasks()[0].SlaveID
	do(0, "", "drain", slave, "--grace", "30s")
	endDrained(t, job)
	state("connected, draining")
	do(0, "", "reactivate", slave)
	state("connected")
	do(0, "", "deactivate", slave)
	state("connected, deactivated")
	do(0, "", "reactivate", slave)
	do(1, `slave "s-99": no such slave`, "drain", "s-99")
	do(2, "--grace", "drain", slave, "--grace", "-1s")
	do(2, "expected SLAVE", "drain")

	quota := func(want ...string) {
		t.Helper()
		lines := strings.Split(do(0, "", "quota", "web"), "\n")
		require.Equal(t, want, strings.Fields(lines[1])[1:])
	}
	quota("none", "none")
	do(0, "", "quota", "web", "--limit", "mem:64;cpus:0")
	quota("none", "cpus:0;mem:64")
	do(0, "", "quota", "web", "--limit", "none")
	do(1, "web", "quota", "web", "--guarantee", "cpus:100000")
	quota("none", "none")
	do(0, "", "quota", "web", "--guarantee", "cpus:100000", "--force")
	do(0, "", "quota", "web", "--limit", "cpus:200000", "--force")
	quota("cpus:100000", "cpus:200000")
	do(0, "", "quota", "web", "--guarantee", "none", "--limit", "none")
	do(2, "--limit", "quota", "web", "--limit", "cpus")
	do(0, "", "weight", "web", "2.5")
	_, roles := web{url: "http://" + c.seeds}.call(http.MethodGet, "/roles", "")
	require.Contains(t, roles, `"weight":2.5`)
	do(2, "above zero", "weight", "web", "0")

	job, _ = c.task("echo ready; exec sleep 1000")
	at := slices.IndexFunc(c.tasks(), func(r taskRow) bool { return r.State == "TASK_RUNNING" })
	do(2, `"s-" only abbreviates `+slave, "gone", "s-", "--yes")
	do(2, `"s-" only abbreviates `+slave, "drain", "s-", "--gone", "--yes")
	do(2, `"f-" only abbreviates`, "teardown", "f-", "--yes")
	do(0, "", "teardown", c.tasks()[at].FrameworkID)
	require.NotZero(t, job.wait())
	do(1, "f-99", "teardown", "f-99")

	// Who sits at a terminal is asked first.
	for typed, code := range map[string]int{"\n": 1, "\x03": 130} {
		s := onScreen(t, c.args("gone", slave)...)
		s.shows("slave " + slave + " can never come back. Go on? [y/N]")
		s.types(typed)
		require.Equal(t, code, s.job.wait())
		state("connected")
	}
	s := onScreen(t, c.args("gone", slave)...)
	s.shows("Go on?")
	s.types("y\n")
	require.Zero(t, s.job.wait())
	do(1, "is gone", "drain", slave)
}

// TestOperatorsSpeakToMastersAsToMesos carries out the calls of docs/http.md, by a master that does not lead, and sees that they take effect.
func TestOperatorsSpeakToMastersAsToMesos(t *testing.T) {
	t.Parallel()
	testenv.Programs(t, "curl")
	c := startCluster(t, 3, 1)
	job, _ := c.task("echo ready; exec sleep 1000")
	leader := c.leader()
	follower := ""
	for _, address := range strings.Split(c.seeds, ",") {
		if address != leader {
			follower = address
		}
	}
	lines := commandsOf(t, "docs/http.md")[1:]
	watching, events := exec.Command("sh", "-c", "exec "+strings.Replace(lines[len(lines)-1], "127.0.0.1:5050", follower, 1)), &harness.Buffer{}
	watching.Stdout = events
	harness.Background(t, watching)
	hears := func(what string) { // once a second: what was quicker is told as it is then, or not at all
		t.Helper()
		testenv.Eventually(t, "a subscriber hears "+what, func() bool { return regexp.MustCompile(what).MatchString(events.String()) })
	}
	hears(`"type":"SUBSCRIBED"`)
	var ran []string
	for _, line := range lines {
		call := regexp.MustCompile(`"type": "([A-Z_]+)"`).FindStringSubmatch(line)
		require.NotNil(t, call, line)
		ran = append(ran, call[1])
		if call[1] == "TEARDOWN" {
			job, _ = c.task("echo ready; exec sleep 1000")
			hears(`"FRAMEWORK_ADDED"`)
			hears(`"TASK_ADDED"`)
		}
		at := slices.IndexFunc(c.tasks(), func(r taskRow) bool { return r.State == "TASK_RUNNING" })
		here := strings.NewReplacer("127.0.0.1:5050", follower)
		if at >= 0 {
			here = strings.NewReplacer("127.0.0.1:5050", follower, `"s-1"`, `"`+c.tasks()[at].SlaveID+`"`, `"f-1"`, `"`+c.tasks()[at].FrameworkID+`"`)
		}
		if call[1] == "SUBSCRIBE" {
			break
		}
		out := shell(t, here.Replace(line))
		switch call[1] {
		case "GET_TASKS":
			require.Contains(t, out, `"state":"TASK_RUNNING"`)
		case "UPDATE_QUOTA":
			text, errs, code := runMeros(t, c.args("quota", "web")...)
			require.Zero(t, code, errs)
			require.Contains(t, strings.Join(strings.Fields(text), " "), "web none cpus:4")
		case "DRAIN_AGENT":
			endDrained(t, job)
			require.Empty(t, c.slaveIDs(), "it is not connected and nothing else")
			hears(`"TASK_(KILLED|UNKNOWN)"`)
		case "REACTIVATE_AGENT":
			testenv.Eventually(t, "the slave is offered again", func() bool { return len(c.slaveIDs()) == 1 })
		case "TEARDOWN":
			require.NotZero(t, job.wait())
			hears(`"FRAMEWORK_REMOVED"`)
		default:
			t.Errorf("nothing is known about this call: %s", line)
		}
	}
	require.Equal(t, []string{"GET_TASKS", "UPDATE_QUOTA", "DRAIN_AGENT", "REACTIVATE_AGENT", "TEARDOWN", "SUBSCRIBE"}, ran)
}

// endDrained waits for a `meros run` whose slave is being drained. Its output has gone to a pipe, so it fails.
func endDrained(t *testing.T, job *backgroundRun) {
	t.Helper()
	require.Equal(t, 1, job.wait())
	require.Contains(t, job.stderr.String(), "is being drained")
}
