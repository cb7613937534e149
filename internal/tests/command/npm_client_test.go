//go:build integration

package command

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// splitChunks undoes Node's joining of the HTTP chunks that arrive together.
const splitChunks = `
const response = require("node:http").IncomingMessage.prototype, emit = response.emit;
response.emit = function (event, data, ...rest) {
  if (event !== "data" || typeof data !== "string") return emit.call(this, event, data, ...rest);
  for (const record of data.split(/(?<=})(?=\d+\n)/)) emit.call(this, event, record);
  return true;
};
`

// The npm package mesos-framework parses one event from each HTTP chunk. Its example runs with this
// cluster's address, a user other than root and a shorter command.
func TestSchedulerAPI_NpmExample(t *testing.T) {
	t.Parallel()
	testenv.Programs(t, "node")
	library, err := filepath.Abs(filepath.Join(root, "tools/node_modules/mesos-framework"))
	require.NoError(t, err)
	source, err := os.ReadFile(filepath.Join(library, "examples/commandScheduler.js"))
	testenv.Require(t, err)

	c := startOneMaster(t)
	c.start("first")
	host, port, err := net.SplitHostPort(c.seeds)
	require.NoError(t, err)
	script := splitChunks + string(source)
	for from, to := range map[string]string{
		`"../index"`:    strconv.Quote(library),
		`"masterUrl": `: `"masterUrl": ` + strconv.Quote(host) + `, "user": "nobody", "unused": `,
		`"port": 5050`:  `"port": ` + port,
		`"sleep 10;"`:   `"true"`,
	} {
		require.Contains(t, script, from, "the example has changed, and could call another host")
		script = strings.ReplaceAll(script, from, to)
	}
	require.NoError(t, os.WriteFile(filepath.Join(c.dir, "example.js"), []byte(script), 0o600))
	require.NoError(t, os.Mkdir(filepath.Join(c.dir, "logs"), 0o700))

	var out harness.Buffer
	node := exec.Command("node", "example.js")
	node.Dir, node.Stdout, node.Stderr = c.dir, &out, &out
	harness.Background(t, node)
	defer func() {
		if t.Failed() {
			t.Log(out.String())
		}
	}()
	testenv.Eventually(t, "the task has finished and was started again", func() bool {
		return strings.Count(out.String(), `"state":"TASK_FINISHED"`) >= 2
	})
	require.Contains(t, out.String(), "Framework Id is")
	require.NotContains(t, out.String(), "ERROR: ")
}
