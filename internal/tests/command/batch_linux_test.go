package command

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func (u cliUser) batchJob(id string) (j job.Job) {
	u.t.Helper()
	testenv.Eventually(u.t, "the job "+id+" is shown", func() bool {
		u.decode(&j, "batch", "show", id)
		return j.ID != ""
	})
	return j
}

func (u cliUser) awaitOutput(task, want string) {
	u.t.Helper()
	testenv.Eventually(u.t, task+" has printed "+want, func() bool {
		out, _ := u.try("logs", task)
		return out == want
	})
}

// awaitRankOutput is awaitOutput for the last attempt of a gang that has ended.
func (u cliUser) awaitRankOutput(id string, rank int, want string) {
	u.t.Helper()
	j := u.batchJob(id)
	task := j.Members[rank]
	if j.Attempts > 1 {
		task += fmt.Sprint(".", j.Attempts)
	}
	u.awaitOutput(task, want)
}

// batchRuns counts the attempts that ran to their end. An overloaded cluster may lose a launch, which
// is an attempt too.
func (u cliUser) batchRuns(id string) (n int) {
	u.t.Helper()
	for _, a := range u.batchJob(id).History {
		if a.State == offer.Finished.String() || a.State == offer.Failed.String() {
			n++
		}
	}
	return n
}

func TestBatch(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c, u, notes := startCluster(t, 3, 1), newUser(t), openFolder(t)
	u.env = append(u.env, "MEROS_MASTER="+c.seeds)
	c.awaitSlaves()
	small := func(args ...string) []string {
		return append([]string{"submit", "--cpus", "0.1", "--mem", "32"}, args...)
	}
	step := func(name string, f func()) {
		t.Log(name)
		f()
	}

	step("a cluster without jobs has no launcher, and nobody can take its name", func() {
		require.JSONEq(t, "[]", u.must("batch", "--json"))
		u.fails("no such job", "batch", "show", "first")
		u.fails("reserved for the masters' own launcher", "chronos", "--master", c.seeds, "--name", "meros-batch", "--http", reservePorts(t, 1)[0])
		testenv.Eventually(t, "there is no framework", func() bool {
			out, _ := u.try("frameworks", "--json")
			return out == "[]\n"
		})
	})

	step("the commands of the page", func() {
		dir := t.TempDir()
		script := regexp.MustCompile("(?s)```bash\n(.*?)```").FindStringSubmatch(manualText(t, "docs/batch.md"))[1]
		require.NoError(t, os.WriteFile(filepath.Join(dir, "hello.sh"), []byte("\ufeff"+strings.ReplaceAll(script, "\n", "\r\n")), 0o600))
		want := []string{`^hello\n$`, `job hello: succeeded\n$`, `^hello, world\n$`, `\nhello +hello.sh +succeeded .* 0 +1 +-\n`,
			`^parts\n$`, `^report\n$`, `job parts: failed: 5/6 succeeded, 1 failed; see .*\nexit status 1$`,
			`^JOB.*\nparts_4 +sh +failed .* 1 +\d+ +.*\n$`, `(?s)Parent: +parts\n.*\n2 +parts_4.2 +slave-1 `, `^retried members of parts: 1\n$`,
			`^later\nmeros: warning: job later waits until a slave joins: .*\n$`, `^job later is cancelled\n$`}
		commands := commandsOf(t, "docs/batch.md")
		require.Len(t, commands, len(want))
		for i, line := range commands {
			var out string
			matches := func() bool {
				cmd := exec.Command("sh", "-c", `exec "$0"`+strings.TrimPrefix(line, "meros"), binary)
				cmd.Dir, cmd.Env = dir, append(os.Environ(), u.env...)
				said, err := cmd.CombinedOutput()
				if out = string(said); err != nil {
					out += err.Error()
				}
				return regexp.MustCompile(want[i]).MatchString(out)
			}
			if strings.HasPrefix(line, "meros logs") { // the master's view may be a moment old
				testenv.Eventually(t, line, matches)
			} else {
				ok := matches()
				require.True(t, ok, "%s printed\n%s\nand not %s", line, out, want[i])
			}
		}
		u.fails("exit status 1", "batch", "wait", "parts", "report")
		require.Contains(t, u.batchJob("report").Error, "parts")
		require.Equal(t, 1, u.batchRuns("parts_3"), "a member that has succeeded is not repeated")
		require.Equal(t, 4, u.batchRuns("parts_4"))
		u.fails(`its dependency "parts" has not succeeded`, "batch", "retry", "report")
		require.Regexp(t, `^JOB.*\nreport .*\nparts .*\n$`, u.must("batch", "--failed", "--since", "7d"))
		require.Regexp(t, `Command: +hello.sh world\n`, u.must("batch", "show", "hello.sh"))
	})

	step("an ID runs once", func() {
		u.fails("exit status 3", small("--id", "once", "-e", "A=1", "-e", "B=3", "--wait", "--", "sh", "-c", "exit $B")...)
		u.fails("exit status 3", small("--id", "once", "-e", "B=3", "-e", "A=1", "--wait", "--", "sh", "-c", "exit $B")...)
		require.Equal(t, 1, u.batchRuns("once"))
		u.fails("the job once exists, with another command", small("--id", "once", "--", "true")...)
		u.fails("give the whole ID", "batch", "forget", "hello.sh")
		u.must("batch", "forget", "once")
		u.fails(`--after "once": no job has this ID`, small("--id", "orphan", "--after", "hello,once", "--", "true")...)
		u.fails("no such job", "batch", "show", "orphan")
	})

	step("a gang", func() {
		u.must(small("--id", "gang", "--count", "2", "--wait", "--", "sh", "-c", "echo $MEROS_RANK of $MEROS_COUNT on $MEROS_HOSTS")...)
		u.awaitRankOutput("gang", 1, "1 of 2 on slave-1,slave-1\n")
		u.fails("it names a rank of the job gang", small("--id", "gang-1", "--", "true")...)
	})

	step("jobs and their waiters outlast the leader", func() {
		u.must(small("--id", "long", "--array", "1-3%2", "--", "sh", "-c",
			"cd "+notes+"; echo >>$MEROS_ARRAY_INDEX; while test -e $MEROS_ARRAY_INDEX -a ! -e gate; do sleep 0.1; done")...)
		starts := func(index string) int {
			text, _ := os.ReadFile(filepath.Join(notes, index))
			return len(text)
		}
		waiter := background(t, c.args("submit", "--cpus", "0.1", "--after", "long", "--wait", "--", "true")...)
		testenv.Eventually(t, "two members run, and one job waits", func() bool {
			return starts("1") > 0 && starts("2") > 0 && strings.Contains(waiter.stderr.String(), `blocked: waits for "long"`)
		})
		c.masters[u.leader()].kill()
		require.NoError(t, os.WriteFile(filepath.Join(notes, "gate"), nil, 0o644))
		require.Zero(t, waiter.wait())
		require.Equal(t, []int{1, 1, 1}, []int{starts("1"), starts("2"), starts("3")})
		require.Equal(t, job.Succeeded, u.batchJob("hello").State)
	})

	step("a teardown deletes the jobs, and the masters go on", func() {
		testenv.Eventually(t, "no job is left", func() bool {
			_, _ = u.try("teardown", "meros-batch") // it fails if it meets an election, or is repeated
			out, _ := u.try("batch", "--json")
			return out == "[]\n"
		})
		u.must(small("--id", "hello", "--wait", "--", "true")...)
	})
}

func TestBatch_TenantsAreKeptApart(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	c, _ := initCluster(t)
	c.login()
	image := isolationtest.Image{Programs: []string{"sh"}}.Write(t)
	c.printed[2] += " --resources file://" + writeTempFile(t, "cpus:4;gpus:1") + " --image-folder " + image
	c.join("slave")
	admin, a, b, login := c.admin, newUser(t), newUser(t), regexp.MustCompile(`(?m)^  meros .*`)
	a.must(splitWords(t, login.FindString(admin.must("tenant", "add", "team-a", "--user", "nobody", "--limit", "cpus:0.5")))[1:]...)
	b.must(splitWords(t, login.FindString(admin.must("tenant", "add", "team-b", "--user", "nobody", "--share-user")))[1:]...)
	a.must("secret", "set", "team-a/word", "--file", writeTempFile(t, "sesame"))

	require.Equal(t, "team-a-train\n", a.must("submit", "--id", "train", "--cpus", "0.1", "--secret", "team-a/word,env=WORD", "--wait", "--", "sh", "-c", "echo $WORD"))
	require.Equal(t, "team-b-train\n", b.must("submit", "--id", "train", "--cpus", "0.1", "--count", "2", "--wait", "--", "sh", "-c", "id -un"))
	a.awaitOutput("team-a-train", "sesame\n")
	b.awaitRankOutput("train", 1, "nobody\n")
	require.Equal(t, "team-a", a.batchJob("train").Role)
	require.Equal(t, "team-b-train", b.batchJob("sh").ID)
	require.Regexp(t, `(?s)team-b-train .*team-a-train `, admin.must("batch"))

	b.must("submit", "--id", "boxed", "--image", "layout:"+image, "--gpus", "1", "--wait", writeTempFile(t, `test ! -e /usr/bin/id && echo "$1"`), "inside")
	b.awaitOutput("team-b-boxed", "inside\n")

	require.NotContains(t, b.must("batch")+b.must("tasks", "--all"), "team-a")
	_, err := b.try("logs", "team-a-train")
	require.Error(t, err)
	for _, verb := range []string{"show", "cancel", "retry", "forget"} {
		b.fails("no such job", "batch", verb, "team-a-train")
	}
	b.fails("no job has this ID", "submit", "--after", "team-a-train", "--", "true")
	b.fails("framework.subscribe", "submit", "--role", "team-a", "--", "true")
	b.fails("framework.subscribe", "submit", "--role", "*", "--", "true")
	b.fails("task.run", "submit", "--user", "root", "--", "true")
	b.fails("secret.use", "submit", "--secret", "team-a/word,env=WORD", "--", "true")
	require.Equal(t, "team-b-team-a-large\n", b.must("submit", "--id", "team-a-large", "--wait", "--", "true"))

	a.must("submit", "--id", "large", "--", "true")
	testenv.Eventually(t, "the job waits for its role's quota", func() bool { return strings.Contains(a.batchJob("large").Why, "limit") })
	require.Equal(t, "cancelled jobs: 0\n", b.must("batch", "cancel", "--all"))
	require.Equal(t, "cancelled jobs: 1\n", a.must("batch", "cancel", "--all"))

	token := writeTempFile(t, admin.must("token", "create", "ann", "--group", "team-a"))
	require.Equal(t, "team-a-ann\n", admin.must("submit", "--token-file", token, "--id", "ann", "--after", "train", "--cpus", "0.1", "--wait", "--", "true"))
}

func writeTempFile(t *testing.T, content string) string {
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

func TestBatch_FindsTheLauncherOfAProgram(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	cfg := meros.Config{NoSlave: true, NoConsole: true}
	cfg.Master.Election = election.Standalone()
	n, err := meros.New(cfg)
	require.NoError(t, err)
	l, err := launcher.New(launcher.Config{Store: store.InCluster()})
	require.NoError(t, err)
	require.NoError(t, n.Register("calls", l.Serve))
	ctx, stop := context.WithTimeout(t.Context(), 4*testenv.Timeout)
	ended := make(chan error, 1)
	go func() { ended <- n.Run(ctx) }()
	defer func() {
		stop()
		require.NoError(t, <-ended)
	}()
	require.NoError(t, l.Enqueue(ctx, launcher.Task{Task: offer.Task{ID: "resize 1?", Function: "resize", Data: []byte(`{"width":640}`),
		Resources: resource.Must("cpus:1;mem:32")}}))

	u := newUser(t)
	u.env = append(u.env, "MEROS_MASTER="+n.Addr())
	require.Regexp(t, `(?s)Function: +resize\n.*Input: +{"width":640}\n`, u.must("batch", "show", "resize 1?", "--launcher", "calls"))
	require.Contains(t, u.must("batch", "--launcher", "http://"+n.Addr()+"/service/calls"), "resize 1?")
	testenv.Eventually(t, "the only launcher is the default", func() bool {
		out, _ := u.try("batch", "--state", "active")
		return strings.Contains(out, "resize 1?")
	})
	u.fails(`no such launcher is running (running: ["calls"])`, "batch", "--launcher", "other")
	u.fails(`choose one of ["calls"] with --launcher`, "submit", "--", "true")
	for range 2 {
		require.Equal(t, "sent signal approval to job resize 1?\n", u.must("batch", "send", "resize", "approval", `{"ok": true}`))
	}
	u.fails("another", "batch", "send", "resize", "approval", "false")
	u.must("batch", "send", "resize", "approval", "false", "--id", "second")
	for _, line := range []string{"send resize ping", "hold resize", "change resize --priority 1", "release resize"} {
		require.JSONEq(t, `{"ids": ["resize 1?"]}`, u.must(strings.Fields("batch "+line+" --json")...), line)
	}
	u.fails(`payload "yes": must be JSON`, "batch", "send", "resize", "approval", "yes")
	u.fails(`"a b"`, "batch", "send", "resize", "a b")
	u.must("batch", "cancel", "resize")
	u.fails("cancelled", "batch", "wait", "resize")
}
