package frameworktest_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
)

// A transcript is a test that can fail without failing the real one.
type transcript struct {
	testing.TB
	failed bool
	log    string
}

func (t *transcript) Failed() bool { return t.failed }

func (t *transcript) Logf(format string, args ...any) { t.log += fmt.Sprintf(format+"\n", args...) }

func TestEachSeed_NamesAWrongDateAfterAFailure(t *testing.T) {
	logOfFailure := func(faults frameworktest.Faults) string {
		inner := &transcript{TB: t}
		frameworktest.EachSeed(inner, frameworktest.Config{Faults: faults}, func(c *frameworktest.Cluster) {
			f := c.Start(framework.Config{Name: "idle"}, framework.Funcs{})
			c.Run(time.Minute)
			for range 20 {
				c.Trouble(time.Minute)
				if f.Session().Now().Round(0).Sub(c.Now()).Abs() > time.Hour {
					break
				}
			}
			inner.failed = true
		})
		return inner.log
	}
	require.Regexp(t, `the date of the scheduler's machine \S+ is wrong by .*ClockFaults`, logOfFailure(frameworktest.DatesJump))
	require.NotContains(t, logOfFailure(frameworktest.Calm), "the date")
}
