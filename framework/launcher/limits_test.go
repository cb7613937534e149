package launcher_test

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestHandler_BodiesAreRefusedInLittleMemory(t *testing.T) {
	l, err := launcher.New(launcher.Config{Store: store.InCluster()})
	require.NoError(t, err)
	fill := strings.NewReplacer("LIST", "["+strings.Repeat("{},", 600_000)+"{}]", "TEXT", `"`+strings.Repeat("x", 100_000)+`"`,
		"JOB", `"id":"a","command":"true"`)
	for body, want := range map[string]string{
		`{"jobs":LIST}`:                                     "at most 1000)",
		`{"groups":[{"Tasks":LIST}]}`:                       "at most 20000)",
		`{"tasks":[{"Task":{"Volumes":LIST}}]}`:             "tasks[0].Task.Volumes",
		`{"jobs":[{"id":"a","function":"f","input":LIST}]}`: "too many values",
		`{"jobs":[{JOB,"name":TEXT}]}`:                      "name, labels and discovery have 100008 bytes",
		`{"jobs":[{JOB,"user":TEXT}]}`:                      "at most 4096",
		`{"jobs":[{JOB,"resources":TEXT}]}`:                 "at most 4096",
		`{"jobs":[{JOB,"env":{TEXT:""}}]}`:                  "at most 4096",
		`{"jobs":[{JOB,"after":[TEXT]}]}`:                   "at most 255",
		`{"jobs":[{JOB,"labels":{"k":TEXT}}]}`:              "at most 32768",
	} {
		w, r := httptest.NewRecorder(), httptest.NewRequest("POST", "http://localhost/v1/jobs", strings.NewReader(fill.Replace(body)))
		r.Header.Set("Content-Type", "application/json")
		assert.Less(t, testenv.AllocatedMiB(func() { l.Handler().ServeHTTP(w, r) }), 32, body)
		assert.Equal(t, 400, w.Code, body)
		assert.Contains(t, fmt.Sprintf("%.300s", w.Body), want, body)
	}
}

// The broken slave is always free, and the others are busy for minutes.
func TestDurable_LastRetryWaitsForABusySlave(t *testing.T) {
	t.Parallel()
	x := startWithBrokenSlave(t, 1)
	var answers []*answer
	for i := range 48 {
		call := timedJob(fmt.Sprint("job-", i), "40s")
		call.Retry = &launcher.Retry{Failures: 1}
		answers = append(answers, x.do(call))
	}
	for _, a := range answers {
		require.NoError(t, x.await(a).Err())
	}
}
