package mastercore

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// The fixture is the record of use as it was first stored with loans.
func TestLending_UseIsRecordedApart(t *testing.T) {
	w := newWorld(t, Config{UsageInterval: time.Minute})
	for _, line := range []string{"c1 register h1 cpus:0.5;mem:64", "c2 register h2 cpus:1;mem:64", "c11 subscribe f1 roles=a timeout=1h suppressed=a",
		"c12 subscribe f2 roles=b timeout=1h suppressed=b", "c11 demand owner cpus:1;mem:64", "c11 use", "c2 pong spare=cpus:1;mem:64",
		"c12 demand job cpus:1;mem:64 borrow=1", "c12 use", "wait 10s", "c2 status f-2 job1 KILLED 1 evicted", "idle 55s"} {
		w.line(line)
	}
	stored, err := os.ReadFile("testdata/usage_with_loans.json")
	require.NoError(t, err)
	want, ok := usageRecord{stored: stored}.read()
	require.True(t, ok)
	require.Contains(t, w.core.View().RoleUsage(w.now, w.now), want)
}

func TestKeepCPUCap(t *testing.T) {
	bursting := &slave{program: &message.Program{BurstsCPU: true}}
	limitsOf := func(r acceptState, limits ...offer.Limit) []offer.Limit {
		task := offer.Task{Resources: parse(t, "cpus:2"), Limits: limits}
		r.keepCPUCap(&task)
		return task.Limits
	}
	own := offer.Limit{Name: "cpus", Amount: 3000}
	require.Equal(t, []offer.Limit{{Name: "cpus", Amount: 2000}}, limitsOf(acceptState{capped: true, slave: bursting}))
	require.Equal(t, []offer.Limit{own}, limitsOf(acceptState{capped: true, slave: bursting}, own))
	require.Empty(t, limitsOf(acceptState{slave: bursting}))
	require.Empty(t, limitsOf(acceptState{capped: true, slave: &slave{}}), "a slave without cgroups would refuse a limit")
}
