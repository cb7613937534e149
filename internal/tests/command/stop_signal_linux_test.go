//go:build integration

package command

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestApp_OverridesItsImagesStopSignal(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	image := serviceImage(t, `for s in QUIT TERM; do trap "echo got $s; exit" $s; done; echo ready; while :; do sleep 0.05 || :; done`,
		"SIGQUIT", map[string]string{}, "sleep")
	c := fetchingSlave(t, "--image-folder", image)
	startNode(t, folder(t), "marathon", c.args("marathon", "--http", reservePorts(t, 1)[0])...)
	user := newUser(t)
	awaitOutput := func(want string, args []string) {
		testenv.Eventually(t, "the output has "+want, func() bool {
			out, err := user.try(args...)
			return err == nil && strings.Contains(out, want)
		})
	}
	awaitOutput("", c.args("apps"))
	for id, x := range map[string]struct{ field, want string }{"/plain": {"", "got QUIT"}, "/own": {`"stopSignal": "SIGTERM",`, "got TERM"}} {
		user.must(c.args("apply", writeTempFile(t, fmt.Sprintf(`{"id": %q, %s "cpus": 0.1, "mem": 32, "upgradeStrategy": {"minUptimeSeconds": 0},
			"container": {"type": "MESOS", "docker": {"image": %q}}}`, id, x.field, "layout:"+image)))...)
		awaitOutput("ready", c.args("logs", id))
		user.must(c.args("apps", "scale", id, "0")...)
		require.Contains(t, user.must(c.args("logs", id)...), x.want)
	}
}
