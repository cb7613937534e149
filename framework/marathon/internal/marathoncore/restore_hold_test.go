package marathoncore

import (
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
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
	w.tell(core.Outcome{Kind: core.Changed, Task: id, Status: offer.Status{TaskID: id, State: offer.Unknown}})
	w.pass(time.Minute)
	require.Contains(t, do("announced", ""), "will replace 1 instance that no slave has reported")
	do("resume", "")
	w.pass(time.Hour)
	require.Empty(t, w.probes)
}

// A backup may be taken during a trial, which holds up the deployment's later steps too.
func TestHold_AnnouncesWhatADeploymentWillEnd(t *testing.T) {
	const (
		replacesAPI = "/api will replace its instances, because a deployment is in progress"
		replacesWeb = "/web will replace its instances, because a deployment is in progress"
	)
	for name, tc := range map[string]struct {
		api, web string // changed fields
		want     []string
	}{
		"BothVersionsRun":  {want: []string{replacesAPI}},
		"OneAtATime":       {api: `,"upgradeStrategy":{"maximumOverCapacity":0}`, want: []string{replacesAPI}},
		"LaterUpgrade":     {web: `,"cmd":"v2"`, want: []string{replacesAPI, replacesWeb}},
		"LaterScalingDown": {web: `,"instances":1`, want: []string{replacesAPI, "/web will kill 1 surplus instance"}},
		"LaterScalingUp":   {web: `,"instances":3`, want: []string{replacesAPI}},
		"LaterStop":        {web: `,"cmd":"v2","instances":0`, want: []string{replacesAPI, "/web will kill 2 surplus instances"}},
	} {
		t.Run(name, func(t *testing.T) {
			w := privateWorld(t)
			apply := func(api, web string) {
				body := `[{"id":"/api"` + api + `},{"id":"/web"` + web + `}]`
				require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.PutAll, Body: []byte(body)}), "answer: done")
			}
			apply(`,"cmd":"v1","instances":2,"healthChecks":[{}]`, `,"cmd":"v1","instances":2,"dependencies":["/api"]`)
			w.play("place; run api1 api2")
			w.live(5)
			w.play("place; run web1 web2")
			apply(`,"cmd":"v2"`+tc.api, tc.web)
			w.play("place; run api3")
			w.live(30)
			w.play("save; restore hold")

			var ends []string
			for _, p := range w.c.holdProblems() {
				if p.Code == "resume-ends-work" {
					ends = append(ends, p.Subject+" "+p.Message)
				}
			}
			require.Equal(t, tc.want, ends)
		})
	}
}

func TestHold_AnnouncesTheSurplusOfASmallerRelease(t *testing.T) {
	w := servingWorld(t, "")
	w.play("save; restore hold")
	w.force(`"cmd":"new","instances":1`)

	list := w.c.holdProblems()
	require.Len(t, list, 2)
	require.Contains(t, list[0].Message, "will replace its instances")
	require.Equal(t, "will kill 1 surplus instance", list[1].Message)
}
