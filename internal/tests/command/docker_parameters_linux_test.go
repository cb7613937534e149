//go:build integration

package command

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation/isolationtest"
)

// The image's entry point reports its arguments and surroundings to a host volume.
func TestChronosAppliesDockerParameters(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	script := `echo "$* $(pwd) $(ulimit -n) $(cat /proc/sys/kernel/hostname) $A $(grep -o 'size=[0-9]*k' /proc/mounts | grep -x size=3072k)" > /out/seen`
	image := isolationtest.Image{Programs: []string{"sh", "cat", "grep"},
		Config: map[string]any{"Entrypoint": []string{"/bin/sh", "-c", script, "entry"}, "WorkingDir": "/image"}}.Write(t)
	out := openFolder(t)
	c := fetchingSlave(t, "--image-folder", image, "--host-volumes", out)
	_, at := c.serve("chronos")
	at.gets(t, 204, http.MethodPost, "/v1/scheduler/iso8601?strict=true", fmt.Sprintf(`{"name":"job","shell":false,"command":"migrate","arguments":[7],"disk":1,"retries":0,
		"container":{"image":"layout:%s","volumes":[{"containerPath":"/out","hostPath":%q,"mode":"RW"}],"parameters":[{"key":"workdir","value":"/srv"},
		{"key":"ulimit","value":"nofile=99"},{"key":"hostname","value":"box"},{"key":"env","value":"A=b"},{"key":"shm-size","value":"3m"}]}}`, image, out))
	history := ""
	testenv.Eventually(t, "the end of the run", func() bool {
		_, history = at.call(http.MethodGet, "/v1/scheduler/job/stat/job", "")
		return strings.Contains(history, `"status":`) && !strings.Contains(history, `"status":"Running"`)
	})
	seen, err := os.ReadFile(filepath.Join(out, "seen"))
	require.NoError(t, err, history)
	require.Equal(t, "migrate 7 /srv 99 box b size=3072k\n", string(seen))
}
