package launchercore

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

func TestUnstarted_OnlyWhenCertain(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	unknown := offer.Status{State: offer.Gone, Reason: offer.ReasonReconciliation}
	forgotten := offer.Status{State: offer.Dropped, Reason: offer.ReasonSlaveRestarted}
	for name, x := range map[string]struct {
		status                 offer.Status
		launched               time.Time
		endsKept, unsure, want bool
	}{
		"unknown to its slave":            {status: unknown, launched: now, endsKept: true, want: true},
		"from an old record":              {status: unknown, launched: now, endsKept: true, unsure: true},
		"stored by an earlier release":    {status: unknown, endsKept: true},
		"not in the slave's journal":      {status: forgotten, launched: now, endsKept: true, want: true},
		"forgotten without checkpointing": {status: forgotten, launched: now},
	} {
		c := &Core{now: now, endsKept: x.endsKept}
		m := &member{unit: &unit{unsure: x.unsure}, task: &core.Task{}, at: core.Placed{Launched: x.launched}, status: &x.status}
		assert.Equal(t, x.want, c.unstarted(m), name)
	}
}
