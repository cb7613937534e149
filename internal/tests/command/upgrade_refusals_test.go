//go:build integration

package command

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

// With a master and a Marathon of release 3 left, work that they would mishandle is refused by name.
func TestUpgrade_RefusesWhatAMiddleReleaseWouldLose(t *testing.T) {
	t.Parallel()
	released := buildReleased(t, "9dd233d0")
	free := reservePorts(t, 4)
	c := &cluster{t: t, dir: folder(t), seeds: strings.Join(free[:3], ",")}
	start := func(program, name string, args ...string) *node {
		return launch(&node{t: t, name: name, path: program, args: args, log: filepath.Join(c.dir, name+".log")})
	}
	succeeds := func(command string) func() bool {
		return func() bool {
			_, _, code := meros(t, c.args(command)...)
			return code == 0
		}
	}
	var older *node
	for i, program := range []string{binary, binary, released} {
		name := fmt.Sprint("master-", i+1)
		older = start(program, name, "master", "--listen", free[i], "--masters", c.seeds, "--work-dir", filepath.Join(c.dir, name))
	}
	testenv.Eventually(t, "a master leads", succeeds("slaves"))
	older.kill()
	testenv.Eventually(t, "an upgraded master leads", succeeds("slaves"))
	older.start()
	start(released, "marathon", c.args("marathon", "--http", free[3])...)
	testenv.Eventually(t, "Marathon answers", succeeds("apps"))

	_, errs, code := meros(t, c.args("submit", "--chdir", "/", "--", "true")...)
	require.Equal(t, 1, code)
	require.Contains(t, errs, "upgrade the masters first")
	require.Contains(t, errs, free[2])
	require.NotContains(t, errs, "no master answers")

	for _, definition := range []string{
		`{"id": "/db", "cmd": "true", "access": "cluster"}`,
		`{"id": "/shop", "groups": [{"id": "data", "apps": [{"id": "db", "cmd": "true", "access": "cluster"}]}]}`,
		`{"id": "/pod", "access": "cluster", "containers": [{"name": "db", "resources": {"cpus": 1, "mem": 32}, "exec": {"command": {"shell": "true"}}}]}`,
	} {
		file := filepath.Join(c.dir, "private.json")
		require.NoError(t, os.WriteFile(file, []byte(definition), 0o600))
		_, errs, _ := meros(t, c.args("apply", "--detach", file)...)
		require.Contains(t, errs, "would run it open to all")
		require.Contains(t, errs, "nothing was applied")
	}
}
