package sim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// Only the observer sees these kills, so the task runs on. Rule T7 waits for the grace that applies,
// and no longer.
func TestKillRule_AllowsOnlyTheGraceThatApplies(t *testing.T) {
	const own, short, slack = 3 * time.Minute, 30 * time.Second, 11 * time.Second
	for name, c := range map[string]struct {
		kill      message.Kill
		cap, want time.Duration
	}{
		"OwnGrace":          {want: own},
		"GraceOfTheKill":    {kill: message.Kill{Policy: &offer.KillPolicy{Grace: short}}, want: short},
		"Preemption":        {kill: message.Kill{Reason: offer.ReasonContainerPreempted}, want: own},
		"MasterIgnoresCap":  {kill: message.Kill{Reason: offer.ReasonContainerPreempted}, cap: short, want: short},
		"OtherKillUnderCap": {cap: short, want: own},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			l.cfg.MaxPreemptGrace = c.cap
			l.c.killPolicy.Grace = own
			c.kill.Framework, c.kill.Task = l.f.fid, l.task.id()
			l.h.ordered(l.s, &message.Envelope{Reign: l.s.reign, Message: &c.kill})
			l.wait(c.want + slack - time.Second)
			require.Nil(t, l.failed)
			l.wait(2 * time.Second)
			require.NotNil(t, l.failed)
			require.Equal(t, "T7", l.failed.Rule, "%v", l.failed)
		})
	}
}
