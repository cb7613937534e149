package frameworktest_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
)

// A reportReader keeps what a failure prints, and lets the test go on.
type reportReader struct {
	testing.TB
	text string
}

func (r *reportReader) Log(args ...any)       { r.text += fmt.Sprintln(args...) }
func (r *reportReader) Fatalf(string, ...any) {}

func TestFatalf_ShowsEventsAndFaultsAfterAQuietTime(t *testing.T) {
	report := &reportReader{TB: t}
	c := frameworktest.New(report, frameworktest.Config{Faults: frameworktest.LeaderDies | frameworktest.SlowMessages, FaultEvery: 5 * time.Second})
	c.Trouble(time.Minute)
	c.Start(framework.Config{Name: "batch"}, newBatch(2))
	c.Run(10 * time.Minute)
	c.Fatalf("on purpose")

	assert.Contains(t, report.text, "TASK_FINISHED")
	assert.NotRegexp(t, `<- \S+ (Ping|Pong|Heartbeat)\b`, report.text)
	assert.Regexp(t, `the injected faults:\nSlowMessages was on\nLeaderDies was on; strikes: \d+, the latest at \d`, report.text)
}
