//go:build integration

package command

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation/isolationtest"
)

// The page's registry, web server and paths are replaced by the test's own.
func TestDocsTasksCommandsRun(t *testing.T) {
	t.Parallel()
	gpus := makeFakeGPUs(t)
	testenv.Programs(t, "tar", "xz")
	image := isolationtest.Image{Programs: []string{"sh", "cat", "id", "ls"}, Files: map[string]string{"etc/debian_version": "12\n"}}.Write(t)
	files, data := t.TempDir(), openFolder(t)
	require.NoError(t, os.Mkdir(files+"/app", 0o755))
	for path, content := range map[string]string{files + "/app/run": "#!/bin/sh\necho unpacked\n", files + "/key.pem": "key\n", files + "/docker.json": "{}", data + "/file": ""} {
		require.NoError(t, os.WriteFile(path, []byte(content), 0o755))
	}
	shell(t, "tar -C "+files+" -cJf "+files+"/app.tar.xz app")
	web := httptest.NewServer(http.FileServer(http.Dir(files)))
	defer web.Close()
	c := startCluster(t, 1, 0)
	local := strings.NewReplacer("/var/lib/meros", c.dir, "gpus:2", "gpus:2 --cdi-dir "+gpus, " --master 127.0.0.1:5050", "", "--image-registry docker.io", "--image-folder "+image,
		"debian:12", "layout:"+image, "/etc/meros", files, "/srv/data", data, "https://example.org", web.URL, "secret:", "secret:"+files+"/")

	var task namedTask
	want := []string{"", "^12\n$", "^0\n$", "^unpacked\n$", "^file\n$", "^key\n$", `^.*\n.*\n +lo:.*\n$`, "", "^example.com/gpu=0\n$", "ticker", "tick\n", "^65534\n$"}
	lines := commandsOf(t, "docs/tasks.md")
	require.Len(t, lines, len(want))
	for n, line := range lines {
		line = local.Replace(line)
		require.NotRegexp(t, `example\.org|docker\.io`, line)
		if line == "meros tasks" {
			task = startTask(t, c, "ticker", "tick\n", "--", "sh", "-c", "while :; do echo tick; sleep 0.2; done")
			task.id()
		}
		if before, after, found := strings.Cut(line, "TASK"); found {
			line = before + task.id() + after
		}
		split, err := exec.Command("sh", "-c", `printf '%s\0' `+line).Output()
		require.NoError(t, err)
		words := strings.Split(strings.TrimSuffix(string(split), "\x00"), "\x00")
		args := c.args(words[1], words[2:]...)
		switch words[1] {
		case "slave":
			startNode(t, c.dir, fmt.Sprint("slave-", n), append(args, "--listen", reservePorts(t, 1)[0], "--fetch-allow", "127.0.0.1/32")...)
		case "attach":
			attached := background(t, args...)
			testenv.Eventually(t, "the output arrives", func() bool { return strings.Contains(attached.stdout.String(), want[n]) })
			attached.end()
		default:
			out, errs, code := runMeros(t, args...)
			require.Zero(t, code, "%s: %s", line, errs)
			require.Regexp(t, want[n], out, line)
		}
	}
	task.stop()
}
