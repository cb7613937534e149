package core

import (
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	launcher "github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

// A copy's store has the addresses of the original's instances, and its masters know none of them.
func TestCopy_AnnouncesTheOriginalsInstancesAndNeverProbesThem(t *testing.T) {
	w := privateWorld(t)
	do := func(cmd, input string, args ...datadriven.CmdArg) string {
		return w.run(t, &datadriven.TestData{Cmd: cmd, Input: input, CmdArgs: args})
	}
	do("create", `{"id":"web","cmd":"serve","portDefinitions":[{"name":"http"}],"healthChecks":[{"protocol":"TCP","maxConsecutiveFailures":0}],`+
		`"readinessChecks":[{"portName":"http"}]}`)
	do("place", "")
	do("run", "web1")
	w.pass(10 * time.Second)
	require.NotEmpty(t, w.probes, "the original probes")
	do("save", "")
	do("restore", "", datadriven.CmdArg{Key: "hold"})
	w.pass(time.Minute)
	id := offer.TaskID(w.id("web1"))
	w.tell(launcher.Outcome{Kind: launcher.Changed, Task: id, Status: offer.Status{TaskID: id, State: offer.Unknown}})
	w.pass(time.Minute)
	require.Contains(t, do("announced", ""), "will replace 1 instance that no slave has reported")
	do("resume", "")
	w.pass(time.Hour)
	require.Empty(t, w.probes)
}
