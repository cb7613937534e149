package work

import (
	"cmp"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	formerInstance  = "db.11111111-1111-4111-8111-111111111111"
	laterInstance   = "db.22222222-2222-4222-8222-222222222222"
	waitingInstance = "db.33333333-3333-4333-8333-333333333333"
)

// A trashScene has the app /db, which waits for its data, and the entry trash-1 of noon on the slave
// "near". The fields are JSON that is added to that.
type trashScene struct {
	entry     string // fields of trash-1
	far       string // fields of the slave "far"
	farAnswer string // its list of volumes
	sets      string // Marathon's other volumes
	farIsOld  bool   // it does not report its losses
}

// withoutLosses adds to a slave's answer that its trash has lost nothing, unless it says otherwise.
func withoutLosses(answer string) string {
	if strings.Contains(answer, "trash_lost_until") {
		return answer
	}
	return `{"trash_lost_until":"0001-01-01T00:00:00Z",` + answer[1:]
}

// recover makes a dry run. The entry is of the volume of an instance.
func (s trashScene) recover(t *testing.T, instance string, args ...string) (string, error) {
	farAnswer := cmp.Or(s.farAnswer, `{"trash":[]}`)
	if !s.farIsOld {
		farAnswer = withoutLosses(farAnswer)
	}
	far := httptest.NewServer(asAnySlave(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, farAnswer)
	})))
	defer far.Close()

	routes := http.NewServeMux()
	for path, answer := range map[string]string{
		"/slaves": `{"slaves":[{"id":"s-1","hostname":"near","state":"connected","pid":"slave@HOST"},
			{"id":"s-2","hostname":"far","state":"connected","pid":"slave@` + far.Listener.Addr().String() + `"` + s.far + `}]}`,
		"/service/marathon/ping": `{}`,
		"/service/marathon/v2/volumes": `{"volumes":[{"id":"` + waitingInstance + `","appId":"/db","role":"db","empty":[0],
			"paths":["data"],"sizes":[1]}` + s.sets + `]}`,
		"/volumes": withoutLosses(`{"trash":[{"entry":"trash-1","volume":"` + instance + `.0","role":"db","path":"data","reason":"deleted",
			"time":"2026-03-01T12:00:00Z"` + s.entry + `}]}`),
	} {
		routes.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprint(w, strings.ReplaceAll(answer, "HOST", r.Host))
		})
	}
	server := httptest.NewServer(asAnySlave(routes))
	defer server.Close()

	var out strings.Builder
	cmd := newVolumes()
	cmd.SetArgs(append([]string{"recover", "--dry-run", "--master", server.URL, waitingInstance + ".0"}, args...))
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	err := cmd.ExecuteContext(t.Context())
	return out.String(), err
}

func TestVolumes_RecoverChoosesNoEntryThatMayBeOutdated(t *testing.T) {
	t.Parallel()
	const later = `"2026-03-01T13:00:00Z"`
	const laterEntry = `{"trash":[{"entry":"trash-2","time":` + later
	const ofLaterVolume = `,"volume":"` + laterInstance + `.0","role":"db","path":"data"`
	const deleting = `,{"id":"` + laterInstance + `","appId":"/db","role":"db","slaveId":"s-2","state":"deleting","paths":["data"],"sizes":[1]}`
	age := time.Since(time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)) // of trash-1
	oldSlaveKeeps := func(d time.Duration) trashScene {
		return trashScene{farIsOld: true, farAnswer: fmt.Sprintf(`{"trash_seconds":%d}`, d/time.Second)}
	}

	for name, c := range map[string]struct {
		scene trashScene
		doubt string // empty if the entry is chosen
	}{
		"AllAnswer":       {},
		"GoneEarlier":     {scene: trashScene{far: `,"state":"gone","since":"2026-03-01T11:00:00Z"`}},
		"EarlierExpired":  {scene: trashScene{farAnswer: `{"trash_lost_until":"2026-03-01T11:00:00Z"}`}},
		"PoolHasShrunk":   {scene: trashScene{far: `,"state":"gone","ephemeral":true,"since":` + later}},
		"AnotherAppsData": {scene: trashScene{farAnswer: laterEntry + `,"volume":"v","role":"db","path":"data","reason":"deleted"}]}`}},

		"OldSlaveKeepsLonger":  {scene: oldSlaveKeeps(age + time.Hour)},
		"OldSlaveKeepsShorter": {oldSlaveKeeps(age - time.Hour), "slave far may have purged a newer entry"},
		"OldSlaveKeepsNothing": {trashScene{farIsOld: true}, "slave far may have purged a newer entry"},

		"AnswerIsCut":   {trashScene{farAnswer: "{"}, "slave far could not be asked"},
		"Unreachable":   {trashScene{far: `,"state":"unreachable"`}, "slave far could not be asked"},
		"Recovering":    {trashScene{far: `,"state":"recovering"`}, "slave far could not be asked"},
		"NoAddress":     {trashScene{far: `,"pid":""`}, "slave far could not be asked"},
		"Hidden":        {trashScene{farAnswer: `{"trash_hidden":true}`}, "slave far could not be asked"},
		"GoneLater":     {trashScene{far: `,"state":"gone","since":` + later}, "slave far has gone"},
		"Copied":        {trashScene{entry: `,"copied":true`}, "recovered or saved before"},
		"StillDeleting": {trashScene{sets: deleting}, "not in the trash yet"},
		"LaterDeleted":  {trashScene{farAnswer: laterEntry + ofLaterVolume + `,"reason":"deleted"}]}`}, "trash-2 is newer"},
		"LaterReplaced": {trashScene{farAnswer: laterEntry + ofLaterVolume + `,"reason":"replaced"}]}`}, "trash-2 is newer"},
		"LaterExpired":  {trashScene{farAnswer: `{"trash_lost_until":` + later + `}`}, "slave far may have purged a newer entry"},
		"RecordIsLost":  {trashScene{farAnswer: laterEntry + `,"reason":"unknown"}]}`}, "trash-2 is newer"},
	} {
		t.Run(name, func(t *testing.T) {
			for _, instance := range []string{formerInstance, waitingInstance} {
				out, err := c.scene.recover(t, instance)
				if c.doubt != "" {
					require.ErrorContains(t, err, "nothing was changed")
					require.Regexp(t, c.doubt+`.*meros volumes recover \S+ trash-1`, out)
					out, err = c.scene.recover(t, instance, "trash-1")
				}
				require.NoError(t, err)
				require.Contains(t, out, "with entry trash-1")
			}
		})
	}
}
