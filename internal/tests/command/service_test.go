package command

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/testutil/smtp"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/internal/testutil/zkserver"
)

// A web is the REST interface of a framework. It gives status 0 while nobody answers.
type web struct {
	url    string
	secure *tls.Config
}

func (a web) call(method, path, body string) (status int, answer string) {
	r, err := http.NewRequest(method, a.url+path, strings.NewReader(body))
	if err != nil {
		return 0, err.Error()
	}
	r.Header.Set("Content-Type", "application/json")
	resp, err := (&http.Client{Timeout: 15 * time.Second, Transport: &http.Transport{TLSClientConfig: a.secure, DisableKeepAlives: true}}).Do(r)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	if err != nil {
		return 0, err.Error()
	}
	return resp.StatusCode, string(b)
}

// gets calls until the status is the one that is wanted.
func (a web) gets(t *testing.T, want int, method, path, body string) (answer string) {
	t.Helper()
	status := 0
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("%s %s was last answered %d %.300s", method, path, status, answer)
		}
	})
	testenv.Eventually(t, fmt.Sprintf("%s %s is answered %d", method, path, want), func() bool {
		status, answer = a.call(method, path, body)
		return status == want
	})
	return answer
}

// serve starts a framework of the program's own.
func (c *cluster) serve(name string, more ...string) (*node, web) {
	at := reservePorts(c.t, 1)[0]
	_, port, _ := net.SplitHostPort(at)
	n := startNodeWithEnv(c.t, c.env, c.dir, name+"-"+port, c.args(name, slices.Concat([]string{"--http", at}, more)...)...)
	if len(c.tls) == 0 {
		return n, web{url: "http://" + at}
	}
	f := &cmdutil.TLSFlags{CA: c.tls[1], Cert: c.tls[3], Key: c.tls[5]}
	config, err := f.Config()
	require.NoError(c.t, err)
	return n, web{"https://" + at, config}
}

func TestChronosRunsJobsAndAnotherInstanceGoesOnWithThem(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	ours := newAuthority(t)
	c := startCluster(t, 1, 1, ours.flags(ours.ca(), "node")...)
	ticks := filepath.Join(openFolder(t), "ticks")
	count := func() int {
		b, _ := os.ReadFile(ticks)
		return strings.Count(string(b), "\n")
	}
	type instance struct {
		*node
		web
	}
	instances := map[string]instance{}
	var last web
	rows := filepath.Join(openFolder(t), "rows")
	for i := range 2 { // as two machines have them, each has a key of its own
		mine := *c
		mine.tls = ours.flags(ours.ca(), fmt.Sprint("chronos@", i))
		n, at := mine.serve("chronos", "--history-file", fmt.Sprint(rows, i))
		instances[strings.TrimPrefix(at.url, "https://")], last = instance{n, at}, at
	}
	job := fmt.Sprintf(`{"name":"tick","schedule":"R//PT1S","command":"echo tick >> %s","cpus":0.1,"mem":32,"disk":1}`, ticks)
	for _, i := range instances { // whichever leads
		i.gets(t, 204, http.MethodPost, "/v1/scheduler/iso8601", job)
	}
	testenv.Eventually(t, "the job has run twice", func() bool { return count() >= 2 })
	_, errs, code := runMeros(t, c.args("chronos", "--http", reservePorts(t, 1)[0])...)
	require.Equal(t, 1, code, "with the certificate of a node it would be another one, and lead too: %s", errs)
	require.Contains(t, errs, `framework "chronos" has another principal than "node": instances that stand by for each other need certificates with the same common name`)

	var told struct{ Leader string }
	require.NoError(t, json.Unmarshal([]byte(last.gets(t, 200, http.MethodGet, "/leader", "")), &told))
	require.Contains(t, instances, told.Leader)
	instances[told.Leader].kill()
	delete(instances, told.Leader)
	before := count()
	testenv.Eventually(t, "the other instance runs it", func() bool { return count() > before+1 })
	testenv.Eventually(t, "three successes are in the files", func() bool {
		one, err := os.ReadFile(rows + "0")
		require.NoError(t, err)
		other, err := os.ReadFile(rows + "1")
		require.NoError(t, err)
		successes := 0
		for _, line := range strings.SplitAfter(string(one)+string(other), "\n") {
			if strings.HasSuffix(line, "\n") {
				var row struct{ Job, Status, TaskID string }
				require.NoError(t, json.Unmarshal([]byte(line), &row), line)
				require.Equal(t, "tick", row.Job)
				if row.Status == "SUCCESS" {
					successes++
				}
			}
		}
		return successes >= 3
	})
	for _, i := range instances {
		require.Contains(t, i.gets(t, 200, http.MethodGet, "/v1/scheduler/jobs", ""), `"tick"`)
		i.gets(t, 204, http.MethodDelete, "/v1/scheduler/job/tick", "")
		i.signal(os.Interrupt)
		require.Zero(t, i.exit())
	}
}

// With TLS the interface wants certificates, too: the pages show how to ask then.
func TestThePagesShowHowToAskOverTLS(t *testing.T) {
	t.Parallel()
	testenv.Programs(t, "curl")
	ours := newAuthority(t)
	c := startCluster(t, 1, 0, ours.flags(ours.ca(), "node")...)
	cert, key := ours.leaf("operator")
	for _, name := range []string{"chronos", "marathon"} {
		_, at := c.serve(name)
		page, err := os.ReadFile(filepath.Join(root, "docs", name+".md"))
		require.NoError(t, err)
		lines := regexp.MustCompile("`(curl [^`]*--cacert[^`]*)`").FindAllStringSubmatch(string(page), -1)
		require.Len(t, lines, 1, name)
		line := regexp.MustCompile(`https://[0-9.:]+/`).ReplaceAllString(lines[0][1], at.url+"/")
		line = strings.NewReplacer("kit/ca.pem", ours.ca(), "kit/me.pem", cert, "kit/me.key", key).Replace(line)
		testenv.Eventually(t, line, func() bool { return exec.Command("sh", "-c", line).Run() == nil })
	}
}

// A framework is a program like any other: here Marathon keeps a Chronos running, whose jobs run beside it.
func TestMarathonRunsChronosAsAnApp(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	c := startCluster(t, 1, 0)
	dir := openFolder(t)
	program := filepath.Join(dir, "meros") // where every user may run it
	require.NoError(t, os.Link(binary, program))
	addresses := reservePorts(t, 3)
	_, port, _ := net.SplitHostPort(addresses[0])
	_, other, _ := net.SplitHostPort(addresses[1])
	startNode(t, c.dir, "slave", "slave", "--listen", addresses[2], "--master", c.seeds, "--work-dir", filepath.Join(c.dir, "slave"),
		"--resources", fmt.Sprintf("cpus:4;mem:2048;disk:2048;ports:[%s-%s,%s-%s]", port, port, other, other))
	marathon, at := c.serve("marathon")

	app := fmt.Sprintf(`{"id":"/cron/chronos","cmd":"exec %s chronos --master %s --http 127.0.0.1:$PORT0","cpus":0.5,"mem":256,
		"healthChecks":[{"protocol":"MESOS_HTTP","path":"/ping","portIndex":0,"delaySeconds":0,"intervalSeconds":1,"gracePeriodSeconds":60}]}`, program, c.seeds)
	at.gets(t, 201, http.MethodPost, "/v2/apps", app)
	var shown struct {
		App struct {
			TasksHealthy int
			Tasks        []struct {
				ID    string
				Ports []int
			}
		}
	}
	healthy := func() bool {
		status, answer := at.call(http.MethodGet, "/v2/apps/cron/chronos", "")
		return status == 200 && json.Unmarshal([]byte(answer), &shown) == nil && shown.App.TasksHealthy == 1 && len(shown.App.Tasks) == 1
	}
	testenv.Eventually(t, "Chronos is healthy", healthy)
	task := shown.App.Tasks[0]

	done := filepath.Join(dir, "done")
	chronos := web{url: fmt.Sprint("http://127.0.0.1:", task.Ports[0])}
	chronos.gets(t, 204, http.MethodPost, "/v1/scheduler/iso8601", fmt.Sprintf(`{"name":"once","schedule":"R1//PT1H","command":"echo done > %s","cpus":0.1,"mem":32,"disk":1}`, done))
	testenv.Eventually(t, "its job has run", func() bool {
		b, _ := os.ReadFile(done)
		return string(b) == "done\n"
	})

	marathon.kill()
	marathon.start()
	testenv.Eventually(t, "Marathon is back", healthy)
	require.Equal(t, task, shown.App.Tasks[0], "it has taken over what runs")
	at.gets(t, 200, http.MethodDelete, "/v2/apps/cron/chronos", "")
	testenv.Eventually(t, "Chronos has ended", func() bool {
		status, _ := chronos.call(http.MethodGet, "/ping", "")
		return status == 0
	})
}

// Marathon is killed while a deployment waits for its new instances to be well, and again while it replaces the old ones. No instance that was well is
// killed for it, none is started twice, and the deployment comes to its end.
func TestADeploymentGoesOnAfterMarathonWasKilled(t *testing.T) {
	testenv.Integration(t) // waits for timeouts in real time
	t.Parallel()
	const n = 3
	c := startCluster(t, 1, 2)
	dir := openFolder(t)
	notes := func(version string) []string {
		b, _ := os.ReadFile(filepath.Join(dir, "starts-"+version))
		return strings.Fields(string(b))
	}
	wellFrom := func(version string) { // the health check looks for it
		require.NoError(t, os.WriteFile(filepath.Join(dir, "well-"+version), nil, 0o644))
	}
	marathon, at := c.serve("marathon")
	app := func(version string) string {
		return fmt.Sprintf(`{"id":"/web","cmd":"echo $MESOS_TASK_ID >> %[1]s/starts-%[2]s; exec sleep 1000","instances":%[3]d,"cpus":0.1,"mem":32,"portDefinitions":[],
			"upgradeStrategy":{"minimumHealthCapacity":1,"maximumOverCapacity":0.34},
			"healthChecks":[{"protocol":"COMMAND","command":{"value":"test -e %[1]s/well-%[2]s"},"delaySeconds":0,"intervalSeconds":1,"timeoutSeconds":5,"gracePeriodSeconds":600}]}`, dir, version, n)
	}
	tasks := func() (ids []string) {
		var shown struct{ Tasks []struct{ ID, State string } }
		if status, answer := at.call(http.MethodGet, "/v2/tasks", ""); status != 200 || json.Unmarshal([]byte(answer), &shown) != nil {
			return nil
		}
		for _, task := range shown.Tasks {
			if task.State == "TASK_RUNNING" {
				ids = append(ids, task.ID)
			}
		}
		return ids
	}
	idle := func() bool {
		status, answer := at.call(http.MethodGet, "/v2/deployments", "")
		return status == 200 && strings.TrimSpace(answer) == "[]"
	}
	wellFrom("1")
	at.gets(t, 201, http.MethodPost, "/v2/apps", app("1"))
	testenv.Eventually(t, "the app runs", idle)
	old := notes("1")
	require.Len(t, old, n)

	at.gets(t, 200, http.MethodPut, "/v2/apps/web", app("2"))
	testenv.Eventually(t, "the first new instance runs", func() bool { return len(notes("2")) == 1 && len(tasks()) == n+1 })
	marathon.kill()
	marathon.start()
	testenv.Eventually(t, "all that ran is known again", func() bool { return len(tasks()) == n+1 })
	require.False(t, idle(), "the deployment is under way")
	require.ElementsMatch(t, append(notes("2"), old...), tasks())

	wellFrom("2")
	testenv.Eventually(t, "an old instance has been replaced", func() bool { return len(notes("2")) > 1 })
	marathon.kill()
	marathon.start()
	testenv.Eventually(t, "the deployment has ended", idle)
	require.ElementsMatch(t, notes("2"), tasks(), "each new instance was started once, and runs")
	require.Len(t, notes("2"), n)
	require.Equal(t, old, notes("1"), "no old instance was started again")
	at.gets(t, 200, http.MethodDelete, "/v2/apps/web", "")
	testenv.Eventually(t, "all of it has ended", func() bool { return c.running("web") == 0 })
}

// A secret is what its file says when an instance starts. A name that leads out of the folder, and a Marathon that has none, give a failure that says so.
func TestMarathonGivesAppsTheSecretsOfAFolder(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	c := startCluster(t, 1, 1)
	folder, seen := filepath.Join(c.dir, "secrets"), openFolder(t)
	write := func(name, content string) {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(folder, name)), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(folder, name), []byte(content), 0o600))
	}
	write("db/password", "first")
	write("../outside", "hidden")
	require.NoError(t, os.Symlink("../outside", filepath.Join(folder, "link")))
	marathon, at := c.serve("marathon", "--secrets", folder)
	app := func(id, source string) string {
		return fmt.Sprintf(`{"id":"/%[1]s","cmd":"echo \"$PASSWORD\" >> %[2]s/%[1]s; exec sleep 1000","cpus":0.1,"mem":32,"portDefinitions":[],
			"env":{"PASSWORD":{"secret":"word"}},"secrets":{"word":{"source":%[3]q}}}`, id, seen, source)
	}
	shows := func(id, want string) {
		t.Helper()
		testenv.Eventually(t, want, func() bool {
			b, _ := os.ReadFile(filepath.Join(seen, id))
			return string(b) == want
		})
	}
	fails := func(at web, id, want string) {
		t.Helper()
		testenv.Eventually(t, want, func() bool {
			_, answer := at.call(http.MethodGet, "/v2/apps/"+id, "")
			return strings.Contains(answer, want)
		})
	}
	at.gets(t, 201, http.MethodPost, "/v2/apps", app("good", "/db/password"))
	shows("good", "first\n")
	for id, source := range map[string]string{"up": "../outside", "link": "link", "folder": "db", "none": "db/nothing"} {
		at.gets(t, 201, http.MethodPost, "/v2/apps", app(id, source))
		fails(at, id, fmt.Sprintf(`secret \"%s\": `, source))
		require.NoFileExists(t, filepath.Join(seen, id))
	}
	write("db/password", "second")
	at.gets(t, 200, http.MethodDelete, "/v2/apps/good/tasks", "")
	shows("good", "first\nsecond\n")

	marathon.kill()
	_, at = c.serve("marathon")
	at.gets(t, 200, http.MethodDelete, "/v2/apps/good/tasks", "")
	fails(at, "good", `secret \"/db/password\": no source of secrets is configured`)
	shows("good", "first\nsecond\n")
	status, answer := at.call(http.MethodPost, "/v2/apps", app("more", "db/password"))
	require.Equal(t, 422, status, answer)
	at.gets(t, 200, http.MethodDelete, "/v2/groups?force=true", "")
}

func TestContainersOfAPodShareAVolume(t *testing.T) {
	t.Parallel()
	testenv.Root(t) // to mount it
	c := startCluster(t, 1, 1)
	seen := filepath.Join(openFolder(t), "seen")
	_, at := c.serve("marathon")
	at.gets(t, 201, http.MethodPost, "/v2/pods", fmt.Sprintf(`{"id":"/pod","volumes":[{"name":"cache"}],"containers":[
		{"name":"a","resources":{"cpus":0.1,"mem":32},"exec":{"command":{"shell":"echo kept > in/cache/file; exec sleep 1000"}},"volumeMounts":[{"name":"cache","mountPath":"in/cache"}]},
		{"name":"b","resources":{"cpus":0.1,"mem":32},"exec":{"command":{"shell":"until grep kept from/file; do sleep 0.1; done > %s; exec sleep 1000"}},
			"volumeMounts":[{"name":"cache","mountPath":"from","readOnly":true}]}]}`, seen))
	testenv.Eventually(t, "one reads what the other has written", func() bool {
		b, _ := os.ReadFile(seen)
		return string(b) == "kept\n"
	})
	at.gets(t, 202, http.MethodDelete, "/v2/pods/pod?force=true", "")
	testenv.Eventually(t, "the pod has ended", func() bool { return c.running("pod") == 0 })
}

func TestAFrameworkKeepsItsStateInAFile(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c := startCluster(t, 1, 1)
	marathon, apps := c.serve("marathon", "--store", filepath.Join(c.dir, "marathon.db"))
	chronos, jobs := c.serve("chronos", "--store", filepath.Join(c.dir, "chronos.db"))
	apps.gets(t, 201, http.MethodPost, "/v2/apps", `{"id":"/a","cmd":"sleep 1000","cpus":0.1,"mem":32,"portDefinitions":[]}`)
	jobs.gets(t, 204, http.MethodPost, "/v1/scheduler/iso8601", `{"name":"b","schedule":"R1//PT1H","command":"sleep 1000","cpus":0.1,"mem":32,"disk":1}`)
	testenv.Eventually(t, "both run", func() bool { return c.running("a") == 1 && c.running("ChronosTask:b") == 1 })
	before := c.tasks()
	for _, n := range []*node{marathon, chronos} {
		n.kill()
		n.start()
	}
	testenv.Eventually(t, "the app is known with its task", func() bool {
		_, answer := apps.call(http.MethodGet, "/v2/apps/a", "")
		return strings.Contains(answer, `"tasksRunning":1`)
	})
	testenv.Eventually(t, "the job is known with its run", func() bool {
		_, answer := jobs.call(http.MethodGet, "/v1/scheduler/jobs/summary", "")
		return strings.Contains(answer, `"1 running"`)
	})
	ids := func(rows []taskRow) (out []string) {
		for _, r := range rows {
			out = append(out, r.ID+" "+r.State)
		}
		return out
	}
	require.ElementsMatch(t, ids(before), ids(c.tasks()))

	_, errs, code := runMeros(t, c.args("marathon", "--store", filepath.Join(c.dir, "marathon.db"), "--http", reservePorts(t, 1)[0])...)
	require.Equal(t, 1, code, errs)
	require.Contains(t, errs, "marathon.db", "a second one says what is in its way")

	apps.gets(t, 200, http.MethodDelete, "/v2/apps/a", "")
	jobs.gets(t, 204, http.MethodDelete, "/v1/scheduler/task/kill/b", "")
	testenv.Eventually(t, "both have ended", func() bool { return c.running("a")+c.running("ChronosTask:b") == 0 })
}

func TestChronosTellsOwnersOfFailures(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	ours := newAuthority(t)
	cert, key := ours.leaf("mail")
	pair, err := tls.LoadX509KeyPair(cert, key)
	require.NoError(t, err)
	server, mails, closed, err := smtp.Open(&tls.Config{Certificates: []tls.Certificate{pair}})
	require.NoError(t, err)
	t.Cleanup(closed)
	posts := map[string]chan string{"/slack": make(chan string, 10), "/hook": make(chan string, 10)} // neither waits for the other
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		user, password, _ := r.BasicAuth()
		posts[r.URL.Path] <- r.URL.Path + " " + user + ":" + password + " " + string(b)
	}))
	t.Cleanup(hook.Close)
	c := startCluster(t, 1, 1)
	password := filepath.Join(c.dir, "password")
	require.NoError(t, os.WriteFile(password, []byte("secret\n"), 0o600))
	login := filepath.Join(c.dir, "login")
	require.NoError(t, os.WriteFile(login, []byte("you:hidden\n"), 0o600))
	c.env = []string{"SSL_CERT_FILE=" + ours.ca()} // what the machine trusts
	_, at := c.serve("chronos", "--cluster-name", "east", "--mail-server", server, "--mail-ssl", "--mail-from", "chronos@example.org", "--mail-user", "me",
		"--mail-password", password, "--slack_url", hook.URL+"/slack", "--http_notification_url", hook.URL+"/hook", "--http-notification-credentials", login)
	at.gets(t, 204, http.MethodPost, "/v1/scheduler/iso8601",
		`{"name":"bad","schedule":"R1//PT1H","command":"exit 9","retries":0,"cpus":0.1,"mem":32,"disk":1,"owner":"ann@example.org"}`)
	next := func(from <-chan string) string {
		select {
		case text := <-from:
			return text
		case <-time.After(45 * time.Second):
			t.Fatal("nobody was told")
			return ""
		}
	}
	mail := next(mails)
	for _, want := range []string{"LOGIN me secret\n", "MAIL FROM:<chronos@example.org>", "RCPT TO:<ann@example.org>", "Subject: [east] [Chronos] job 'bad' failed!",
		"exited with status 9"} {
		require.Contains(t, mail, want)
	}
	require.Contains(t, next(posts["/slack"]), `/slack : {"text":"[east] [Chronos] job 'bad' failed!: Job bad: after 1 attempts`)
	require.Contains(t, next(posts["/hook"]), `/hook you:hidden {`)
}

// Masters, slaves and frameworks that know only the ensemble. Of two instances either may be asked.
func TestFrameworksFindTheirMastersOnZooKeeper(t *testing.T) {
	t.Parallel()
	zk := startZooKeeper(t, zkserver.Options{}).Address
	c := &cluster{t: t, dir: folder(t), seeds: "zk://" + zk + "/test"}
	addresses := reservePorts(t, 2)
	startNode(t, c.dir, "master", "master", "--listen", addresses[0], "--zk", c.seeds, "--zk-session-timeout", "4s", "--work-dir", filepath.Join(c.dir, "m"))
	startNode(t, c.dir, "slave", "slave", "--master", c.seeds, "--listen", addresses[1], "--work-dir", filepath.Join(c.dir, "s"))
	for _, x := range []struct{ name, path, body, list string }{
		{"chronos", "/v1/scheduler/iso8601", `{"name":"one-%d","schedule":"R1//PT1H","command":"true","cpus":0.1,"mem":32,"disk":1}`, "/v1/scheduler/jobs"},
		{"marathon", "/v2/apps?force=true", `{"id":"/one-%d","cmd":"sleep 1000","instances":0}`, "/v2/apps"},
	} {
		var doors []web
		for range 2 {
			_, at := c.serve(x.name)
			doors = append(doors, at)
		}
		made := map[string]int{"chronos": 204, "marathon": 201}[x.name]
		for i, at := range doors {
			at.gets(t, made, http.MethodPost, x.path, fmt.Sprintf(x.body, i))
		}
		for _, at := range doors {
			all := at.gets(t, 200, http.MethodGet, x.list, "")
			require.Contains(t, all, `one-0"`)
			require.Contains(t, all, `one-1"`)
		}
	}
}

func TestAFrameworksFlagsAreChecked(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	for _, name := range []string{"chronos", "marathon"} {
		for want, args := range map[string][]string{
			`--http "here": must be HOST:PORT`:               {"--http", "here"},
			`--http "10.0.0.1:80": plain text is allowed on`: {"--http", "10.0.0.1:80"},
			`--role "a b"`:                       {"--role", "a b"},
			`--store "": must be cluster or`:     {"--store", ""},
			`--name " ": must not be empty`:      {"--name", " "},
			`--failover-timeout "0s": must be`:   {"--failover-timeout", "0s"},
			`--master "nowhere": must be HOST:`:  {"--master", "nowhere"},
			`--tls-cert "": must be set`:         {"--tls-ca", "/dev/null"},
			`--advertise "x": must be HOST:PORT`: {"--advertise", "x"},
		} {
			_, errs, code := runMeros(t, append([]string{name}, args...)...)
			require.Equal(t, 2, code, "%s %v: %s", name, args, errs)
			require.Contains(t, errs, want, name)
		}
	}
	for want, args := range map[string][]string{
		`--mail-from "": must be set with --mail-server`:               {"--mail-server", "localhost:25"},
		`--mail-server ":25": must be HOST:PORT`:                       {"--mail-server", ":25", "--mail-from", "a@example.org"},
		`--mail-from "a@example.org": needs --mail-server`:             {"--mail-from", "a@example.org"},
		`--mail-ssl "true": needs --mail-server`:                       {"--mail-ssl"},
		`--mail-password "/x": needs --mail-user`:                      {"--mail-server", "localhost:25", "--mail-from", "a@example.org", "--mail-password", "/x"},
		`--slack-url: must be http:// or https://`:                     {"--slack-url", "example.org/hook"},
		`--http-notification-url: must be http://`:                     {"--http-notification-url", "https:///x"},
		`--http-notification-credentials "/x": needs --http-notificat`: {"--http-notification-credentials", "/x"},
	} {
		_, errs, code := runMeros(t, append([]string{"chronos"}, args...)...)
		require.Equal(t, 2, code, "%v: %s", args, errs)
		require.Contains(t, errs, want)
	}
	_, errs, code := runMeros(t, "marathon", "--local-port-min", "9", "--local-port-max", "8")
	require.Equal(t, 2, code, errs)
	_, errs, code = runMeros(t, "marathon", "--secrets", "/nowhere")
	require.Equal(t, 2, code)
	require.Contains(t, errs, `--secrets "/nowhere": `)
}
