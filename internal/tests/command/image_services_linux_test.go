//go:build integration

package command

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation/isolationtest"
)

// serviceImage has the shape of an ordinary image: it starts as root, in an entry script.
func serviceImage(t *testing.T, script, stopSignal string, files map[string]string, programs ...string) string {
	programs = append(programs, "sh", "id", "mkdir", "chown", "chmod", "setpriv", "stat")
	testenv.Programs(t, programs...)
	files["entry.sh"], files["tmp/"] = script, ""
	files["etc/passwd"] = "root:x:0:0::/root:/bin/sh\nservice:x:999:998::/srv:/bin/sh\n"
	files["etc/group"] = "root:x:0:\nservice:x:998:\n"
	return isolationtest.Image{Programs: programs, Files: files,
		Config: map[string]any{"Entrypoint": []string{"/bin/sh", "-e", "/entry.sh"}, "StopSignal": stopSignal}}.Write(t)
}

// A namedTask is a running `meros run`.
type namedTask struct {
	*backgroundRun
	c    *cluster
	name string
}

// startTask starts a task and waits until it prints ready.
func startTask(t *testing.T, c *cluster, name, ready string, args ...string) namedTask {
	t.Helper()
	task := namedTask{background(t, c.args("run", append([]string{"--name", name, "--cpus", "0.5"}, args...)...)...), c, name}
	t.Cleanup(func() { // while the slave runs, so that a failed test leaves no container
		if task.cmd.Process.Signal(os.Interrupt) == nil {
			task.wait()
		}
	})
	testenv.Eventually(t, name+" prints "+ready, func() bool {
		select {
		case <-task.process.Done():
			t.Fatalf("%s has ended: %s", name, task.output())
		default:
		}
		return strings.Contains(task.output(), ready)
	})
	return task
}

func (n namedTask) output() string { return n.stdout.String() + n.stderr.String() }

func (n namedTask) id() (id string) {
	testenv.Eventually(n.t, n.name+" is listed as running", func() bool {
		for _, row := range n.c.tasks() {
			if row.Name == n.name && row.State == "TASK_RUNNING" {
				id = row.ID
			}
		}
		return id != ""
	})
	return id
}

// exec runs a shell line in the task's container.
func (n namedTask) exec(line string) string {
	n.t.Helper()
	out, errs, code := runMeros(n.t, n.c.args("exec", "-n", n.id(), "--", "sh", "-ec", line)...)
	require.Zero(n.t, code, "%s%s", out, errs)
	return out
}

// stop kills the task and returns all that it printed.
func (n namedTask) stop() string {
	n.t.Helper()
	require.NoError(n.t, n.cmd.Process.Signal(os.Interrupt))
	n.wait()
	return n.output()
}

// runService starts an image on a slave with default settings. The network has only a loopback.
func runService(t *testing.T, image, ready string) namedTask {
	c := fetchingSlave(t, "--image-folder", image)
	return startTask(t, c, "service", ready, "--mem", "256", "--network", "none", "--volume", "sandbox:data=/data", "--image", "layout:"+image)
}

func TestImageRunsNginx(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	image := serviceImage(t, "mkdir -p /var/lib/nginx /var/log/nginx /run\nexec nginx -e stderr", "SIGQUIT", map[string]string{
		"www/index.html": "served\n",
		"etc/nginx/nginx.conf": `daemon off; user service; error_log /dev/stderr notice; events {}
http { access_log /dev/stdout; server { listen 80; root /www; } }`,
	}, "nginx", "bash", "cat")
	task := runService(t, image, "start worker process ")
	require.Contains(t, task.exec(`bash -c 'exec 3<>/dev/tcp/127.0.0.1/80; printf "GET / HTTP/1.0\r\n\r\n" >&3; cat <&3'`), "\r\n\r\nserved\n")
	require.Equal(t, "service\n", task.exec("stat -c %U /var/lib/nginx/body"))
	log := task.stop()
	require.Contains(t, log, `"GET / HTTP/1.0" 200`)
	require.Contains(t, log, "(SIGQUIT) received")
}

func TestImageRunsRedis(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	image := serviceImage(t, "cd /data\nchown -R service .\nexec setpriv --reuid service --regid service --clear-groups redis-server", "",
		map[string]string{}, "redis-server", "redis-cli")
	task := runService(t, image, "Ready to accept connections")
	require.Equal(t, "OK\nOK\nservice\n", task.exec("redis-cli set key value; redis-cli save; stat -c %U /data/dump.rdb"))
	require.Contains(t, task.stop(), "Redis is now ready to exit")
}

func TestImageRunsPostgreSQL(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	versions, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb")
	require.NotEmpty(t, versions, "missing prerequisite: Debian's postgresql")
	home := filepath.Dir(filepath.Dir(versions[0]))
	files := map[string]string{}
	add := func(name, from string) {
		b, err := os.ReadFile(from)
		require.NoError(t, err)
		files[name] = string(b)
	}
	require.NoError(t, filepath.WalkDir("/usr/share/postgresql/"+filepath.Base(home), func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() && !strings.Contains(path, "/man/") {
			add(path[1:], path)
		}
		return err
	}))
	for _, module := range []string{"plpgsql.so", "dict_snowball.so"} { // beside /bin, where the programs are
		add("lib/"+module, home+"/lib/"+module)
	}
	add("usr/share/zoneinfo/UTC", "/usr/share/zoneinfo/UTC")
	image := serviceImage(t, `export PGDATA=/data
if [ "$(id -u)" = 0 ]; then
	mkdir -p /var/run/postgresql
	chown -R service:service /data /var/run/postgresql
	chmod 700 /data
	exec setpriv --reuid service --regid service --init-groups sh -e "$0"
fi
initdb --no-sync --locale C --auth trust > "$(mktemp)"
exec postgres -c fsync=off`, "SIGINT", files, home+"/bin/initdb", home+"/bin/postgres", home+"/bin/psql", "mktemp")
	task := runService(t, image, "ready to accept connections")
	require.Equal(t, "42\n", task.exec("psql -qAt -h 127.0.0.1 -U service postgres -c 'create table t as select 42' -c 'table t'"))
	log := task.stop()
	require.Contains(t, log, "received fast shutdown request")
	require.Contains(t, log, "database system is shut down")
}

// The script reports what a runtime set up, and then which signal stops it.
const reportScript = `id -u; id -G; pwd; echo "$HOME $PATH $FROM_IMAGE ${TMPDIR-unset}"
for n in 1 2 3 10 15 37; do trap "echo signal $n; exit" $n; done
echo ready; sleep 1000 & wait`

// runc takes the image's settings as a runtime spec, whose user is numeric. It looks up the home
// directory and parses the signal's name itself. (Debian's crun does not run on hosts with hybrid cgroups.)
func TestImageSettingsAgreeWithRunc(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	testenv.Programs(t, "runc", "tar")
	type user struct {
		UID    int   `json:"uid"`
		GID    int   `json:"gid"`
		Groups []int `json:"additionalGids,omitempty"`
	}
	c := fetchingSlave(t, "--image-folder", os.TempDir())
	for name, s := range map[string]struct {
		user, dir, signal string
		ids               user
	}{
		"defaults": {},
		"root":     {user: "root", dir: "/not/there", signal: "SIGQUIT"},
		"named":    {user: "app", dir: "/etc", signal: "USR1", ids: user{1000, 1001, []int{50}}},
		"numeric":  {user: "1234:77", signal: "37", ids: user{UID: 1234, GID: 77}},
	} {
		env, argv := []string{"PATH=/bin", "FROM_IMAGE=a b"}, []string{"sh", "./report"}
		if s.dir != "" {
			argv[1] = "/report"
		}
		image := isolationtest.Image{Programs: []string{"sh", "id", "sleep"},
			Files:  map[string]string{"report": reportScript, "etc/passwd": "root:x:0:0::/root:/bin/sh\napp:x:1000:1001::/home/app:/bin/sh\n", "etc/group": "staff:x:50:app\n"},
			Config: map[string]any{"Cmd": argv, "Env": env, "User": s.user, "WorkingDir": s.dir, "StopSignal": s.signal}}.Write(t)
		task := startTask(t, c, name, "ready\n", "--image", "layout:"+image)
		task.stop()

		bundle := t.TempDir()
		require.NoError(t, os.Mkdir(bundle+"/rootfs", 0o755))
		out, err := exec.Command("tar", "-xf", largestBlob(t, image), "-C", bundle+"/rootfs").CombinedOutput()
		require.NoError(t, err, "%s", out)
		type object = map[string]any
		config, err := json.Marshal(object{"ociVersion": "1.0.0", "root": object{"path": "rootfs"},
			"process": object{"user": s.ids, "args": argv, "env": env, "cwd": cmp.Or(s.dir, "/")},
			"mounts":  []object{{"destination": "/proc", "type": "proc", "source": "proc"}, {"destination": "/dev", "type": "tmpfs", "source": "tmpfs"}},
			"linux":   object{"namespaces": []object{{"type": "mount"}, {"type": "pid"}, {"type": "network"}, {"type": "ipc"}, {"type": "uts"}}}})
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(bundle+"/config.json", config, 0o600))
		runc := func(args ...string) *exec.Cmd {
			return exec.Command("runc", slices.Concat([]string{"--root", bundle + "/state"}, args)...)
		}
		var want harness.Buffer
		id := fmt.Sprint("meros-test-", os.Getpid(), "-", name) // also its cgroup
		oracle := runc("run", "--bundle", bundle, id)
		oracle.Stdout, oracle.Stderr = &want, &want
		require.NoError(t, oracle.Start())
		t.Cleanup(func() { _ = runc("delete", "--force", id).Run() })
		ended := make(chan error, 1)
		go func() { ended <- oracle.Wait() }()
		testenv.Eventually(t, "runc's container is ready", func() bool { return len(ended) > 0 || strings.Contains(want.String(), "ready\n") })
		out, err = runc("kill", id, cmp.Or(s.signal, "TERM")).CombinedOutput()
		require.NoError(t, err, "%s%s", want.String(), out)
		<-ended
		require.Contains(t, want.String(), "ready\nsignal ")
		require.Equal(t, want.String(), task.stdout.String(), name)
	}
}

// largestBlob is the layer of an image that has one.
func largestBlob(t *testing.T, layout string) string {
	blobs, err := filepath.Glob(layout + "/blobs/sha256/*")
	require.NoError(t, err)
	size := func(path string) int64 {
		st, err := os.Stat(path)
		require.NoError(t, err)
		return st.Size()
	}
	return slices.MaxFunc(blobs, func(a, b string) int { return cmp.Compare(size(a), size(b)) })
}
