package launcher_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
)

// distant is an instance that gets the others' messages late.
type distant struct {
	*launcher.Launcher
	delay time.Duration
}

func (d distant) InstanceMessage(_ context.Context, s *framework.Session, from framework.Instance, data []byte) {
	data = slices.Clone(data)
	s.After(d.delay, func(ctx context.Context, s *framework.Session) error {
		d.Launcher.InstanceMessage(ctx, s, from, data)
		return nil
	})
}

// Beyond 200 ms, a ping is always in flight while a call waits.
func TestRelay_ADistantStandByGoesOnForwarding(t *testing.T) {
	t.Parallel()
	for _, delay := range []time.Duration{50 * time.Millisecond, 250 * time.Millisecond, time.Second} {
		t.Run(delay.String(), func(t *testing.T) {
			x := newFleet(t, 1, launcher.Config{}, frameworktest.Config{})
			x.l = append(x.l, x.launcher())
			x.f = append(x.f, x.Start(framework.Config{Name: "jobs", StandBy: true}, distant{x.l[1], delay}))
			require.NoError(t, x.submit(0, timedJob("long", "1h")))
			x.send(1, launcher.Request{Wait: "long"})

			var answers []*answer
			for i := range 10 {
				x.Run(130 * time.Millisecond)
				answers = append(answers, x.send(1, launcher.Request{Tasks: []launcher.Task{timedJob(fmt.Sprint("short-", i), "1s")}}))
			}
			x.Run(10 * time.Second)
			for i, a := range answers {
				require.Equal(t, 1, a.count, "answers to call %d", i)
				require.NoError(t, a.err)
			}
		})
	}
}
