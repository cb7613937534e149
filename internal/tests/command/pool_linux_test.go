package command

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/pool"
)

// poolFile writes the example's pool, with a short idle time and some further changes.
func poolFile(t *testing.T, changes ...string) string {
	text, err := os.ReadFile(filepath.Join(root, "examples/pool/pool.yaml"))
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "pool.yaml")
	require.NoError(t, os.WriteFile(path, []byte(strings.NewReplacer(append(changes, "20s", "1s")...).Replace(string(text))), 0o644))
	return path
}

func (u cliUser) awaitPrinted(t *testing.T, want string, args ...string) {
	t.Helper()
	testenv.Eventually(t, fmt.Sprintf("meros %v prints %q", args, want), func() bool {
		out, _ := u.try(args...)
		return strings.Contains(out, want)
	})
}

const noMachines = `"machines": []`

func TestPool_Local(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	dir, at, u := folder(t), reservePorts(t, 2), newUser(t)
	dev := startNodeWithEnv(t, []string{"TMPDIR=" + dir}, dir, "dev", "dev", "--listen", at[0], "--slave-listen", at[1], "--resources", "cpus:1")
	testenv.Eventually(t, "it is ready", func() bool { return strings.Contains(dev.said(), "try: ") })
	on := func(args ...string) []string { return slices.Insert(args, 1, "--master", at[0]) }
	file := poolFile(t)
	u.fails("provider", on("pool", "set", poolFile(t, "provider: local", "provider: other"))...)

	// The first attempt runs until its machine is reclaimed, and the second ends at once.
	u.must(on("submit", "--id", "job", "--cpus", "2", "--mem", "64", "--", "sh", "-c",
		`echo one; echo oops >&2; if [ -e "$0/again" ]; then echo attempt 2; else echo attempt 1; exec sleep 1000; fi`, dir)...)
	u.awaitPrinted(t, "would add 1 of type small", on("pool", "set", file, "--dry-run")...)
	require.Empty(t, list[pool.Status](t, on("pool")...))
	require.Regexp(t, `(?s)^{.*"small"`, u.must(on("pool", "set", file, "--dry-run", "--json")...))
	require.Regexp(t, `(?s)^{.*"name": "burst"`, u.must(on("pool", "set", file, "--json")...))
	u.awaitPrinted(t, "attempt 1", on("logs", "job")...)
	u.awaitPrinted(t, "busy", on("pool")...)
	first := list[pool.Status](t, on("pool", "show", "burst")...)[0].Machines[0]
	awaitPage(t, "http://"+at[0]+"/ui/pools", first.Key, "Busy")
	u.fails("machine", on("pool", "delete", "burst")...)

	require.NoError(t, os.WriteFile(filepath.Join(dir, "again"), nil, 0o644))
	notice := fmt.Sprintf(`{"time": %q}`, time.Now().Add(2*time.Minute).Format(time.RFC3339))
	require.NoError(t, os.WriteFile(filepath.Join(first.ID, "reclaim"), []byte(notice), 0o600))
	u.must(on("batch", "wait", "job")...)
	u.awaitPrinted(t, noMachines, on("pool", "--json")...)
	require.NoDirExists(t, first.ID)

	require.Equal(t, "one\nattempt 2\n", u.must(on("logs", "job")...))
	require.Equal(t, "attempt 2\n", u.must(on("logs", "job", "--tail", "1")...))
	require.Equal(t, "oops\n", u.must(on("logs", "job", "--stderr")...))
	ended := list[struct {
		ID, Command string
		Framework   string `json:"framework_id"`
	}](t, on("tasks", "--since", "1h")...)
	require.Len(t, ended, 2)
	require.Contains(t, ended[0].Command, "echo one", "only the reclaimed slave knew it")
	awaitPage(t, fmt.Sprintf("http://%s/ui/log?framework=%s&id=%s&file=stdout&before=100", at[0], ended[0].Framework, ended[0].ID), "attempt 1")

	// The machines of a temporary cluster end with it, which folder checks.
	// If neither a slave nor a type shows the size of a whole one, --cpus must give it.
	u.fails("give its --cpus", on("submit", "--exclusive", "--on", "burst=no", "--", "true")...)
	u.must(on("submit", "--id", "long", "--exclusive", "--on", "meros.pool=burst", "--mem", "64", "--", "sleep", "1000")...)
	u.awaitPrinted(t, "busy", on("pool")...)
	dev.signal(os.Interrupt)
	require.Zero(t, dev.exit())
}

// provider starts slaves with a file of settings, as the user data of package cloudinit does.
const provider = `#!/bin/bash
set -e; cd "$(dirname "$0")"; input=$(cat); key=$(jq -r .key <<<"$input"); shopt -s nullglob
case $1 in
list) for m in machine-*; do echo "${m#machine-}"; done | jq -Rn '{machines: [inputs | {key: .}]}' ;;
create)
  if mkdir "machine-$key"; then
    jq '.slave_flags + ["--join-token=" + .join_token] | map(capture("--(?<key>[^=]*)=(?<value>.*)")) | from_entries' <<<"$input" >"machine-$key/config"
    "$BINARY" slave --config "machine-$key/config" --leave --listen 127.0.0.1:0 --work-dir "$PWD/machine-$key/work" &>>slaves.log &
    echo $! >"machine-$key/pid"
  fi
  jq '{machine: {key}}' <<<"$input" ;;
delete)
  pid=$(cat "machine-$key/pid") || exit 0
  if grep -qs "$key" /proc/$pid/cmdline; then kill $pid; fi
  while grep -qs "$key" /proc/$pid/cmdline; do sleep 0.1; done
  rm -r "machine-$key" ;;
esac
`

func TestPool_CommandWithTheBuiltInCA(t *testing.T) {
	testenv.Programs(t, "jq")
	t.Parallel()
	c, first := initCluster(t)
	u, program, leader := c.admin, filepath.Join(c.dir, "provider"), c.nodes[first]
	require.NoError(t, os.WriteFile(program, []byte(provider), 0o755))
	c.login()
	u.fails("a program that this user can run", "master", "--listen", first, "--work-dir", t.TempDir(), "--pool-provider", "mine="+program+"-missing")
	leader.kill()
	leader.args, leader.env = append(leader.args, "--pool-provider", "mine="+program), []string{"BINARY=" + binary}
	leader.start()

	u.awaitPrinted(t, "pool burst set", "pool", "set", poolFile(t, "provider: local", "provider: mine"))
	u.must("submit", "--id", "job", "--cpus", "1", "--mem", "64", "--wait", "--", "echo", "kept")
	u.awaitPrinted(t, noMachines, "pool", "--json")
	leader.kill()
	leader.start()
	u.awaitPrinted(t, "kept\n", "logs", "job")

	// Without the stored output, the message names the cause.
	task := strings.Fields(strings.Split(u.must("tasks", "--since", "1h"), "\n")[1])[0]
	require.NoError(t, os.Remove(globOne(t, c.workDir(first), "files/*/removed/*/0")))
	u.fails("its machine was removed", "logs", task)

	u.must("submit", "--id", "long", "--cpus", "1", "--mem", "64", "--", "sleep", "1000")
	u.awaitPrinted(t, "busy", "pool")
	u.must("pool", "delete", "burst", "--drain")
	// After a failover the pool itself stays for minutes, in case a machine is listed late.
	u.awaitPrinted(t, noMachines, "pool", "--json")
	require.Contains(t, u.must("pool"), "is being deleted")
}

func globOne(t *testing.T, dir, pattern string) string {
	found, err := filepath.Glob(filepath.Join(dir, pattern))
	require.NoError(t, err)
	require.Len(t, found, 1)
	return found[0]
}

func TestPool_LocalHidesTheMasterWithoutRoot(t *testing.T) {
	testenv.Root(t)
	t.Parallel()
	dir, at, u := folder(t), reservePorts(t, 1)[0], newUser(t)
	program, state := filepath.Join(dir, "meros"), filepath.Join(dir, "master")
	shell(t, fmt.Sprintf("install %s %s && echo public >%s/public && chown -R nobody %[3]s", binary, program, dir))
	launch(&node{t: t, name: "master", path: "setpriv", log: filepath.Join(dir, "master.log"), env: []string{"HOME=/nonexistent"},
		args: []string{"--reuid=nobody", "--regid=nogroup", "--clear-groups", program, "master", "--listen", at, "--work-dir", state, "--pool-local", filepath.Join(dir, "pool")}})
	u.awaitPrinted(t, "pool burst set", "pool", "set", "--master", at, poolFile(t))
	out := u.must("run", "--master", at, "--cpus", "1", "--mem", "64", "--", "sh", "-c",
		fmt.Sprintf(`cat %s/public; for f in %s/* %[1]s/pool/lock; do [ ! -r "$f" ] || echo "sees $f"; done`, dir, state))
	require.Equal(t, "public\n", out)
	u.awaitPrinted(t, noMachines, "pool", "--master", at, "--json")
}
