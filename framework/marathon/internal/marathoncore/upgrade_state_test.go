package marathoncore

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// upgradeFlags names what is set in the state of /web's upgrade.
func (w *world) upgradeFlags() string {
	a := w.c.appOf("/web")
	s := &a.succession
	var set []string
	add := func(name string, is bool) {
		if is {
			set = append(set, name)
		}
	}
	add("fallback", a.zones.fallback)
	add("overlaps", a.overlaps)
	add("failed", s.newFailed && !s.newServed)
	add("served", s.newServed)
	add("paused", s.paused)
	add("yielded", s.yielded)
	add(fmt.Sprint("earned=", len(s.earned)), len(s.earned) > 0)
	if a.watch != nil {
		add(fmt.Sprint("rollback=", a.watch.deadline.at.Sub(w.now)), true)
	}
	return strings.Join(set, " ")
}

// Each row upgrades web1 and web2 to web3 and web4, and plays a script.
func TestUpgradeState_Transitions(t *testing.T) {
	const (
		unique   = `,"constraints":[["hostname","UNIQUE"]]`
		zoned    = `,"constraints":[["@zone","GROUP_BY"]]`
		deadline = `,"upgradeStrategy":{"rollbackAfterSeconds":50}`
		backoff  = `,"backoffSeconds":100`
		fail     = "place; end web3 web4; "
	)
	for name, tc := range map[string]struct{ fields, script, then, want string }{
		"Begins":                  {script: "place"},
		"NewFails":                {script: "place; end web3", want: "failed"},
		"NewServesAfterAFailure":  {script: "place; end web3; run web4", want: "served"},
		"NewFailsAfterServing":    {script: "place; run web3; end web4", want: "served"},
		"LossEarnsASuccessor":     {script: "place; end web1", want: "earned=1"},
		"FailureStartsIt":         {script: "place; end web1 web3", want: "failed"},
		"NewGivesWay":             {script: "place; end web1 web3; pass 5s", want: "failed yielded"},
		"LastOldExitsLate":        {fields: backoff, script: fail + "kill web2; kill-done web2; pass 1m; end web1", want: "yielded earned=1"},
		"ThenNewHangs":            {fields: backoff, script: fail + "kill web2; kill-done web2; pass 1m; end web1; pass 30s", want: "failed yielded"},
		"NotBlockedYet":           {fields: unique, script: "pass 9s"},
		"Blocked":                 {fields: unique, script: "pass 10s", want: "overlaps paused"},
		"BlockedAfterATakeover":   {fields: unique, script: "next-leader; run web1 web2; pass 20s"},
		"FailureEndsThePause":     {fields: unique, script: "pass 10s; place; end web3", want: "overlaps failed"},
		"LossEndsThePause":        {fields: unique, script: "pass 10s; place; end web1", want: "overlaps earned=1"},
		"SuccessorEndsTheOverlap": {fields: unique, script: "pass 10s; " + fail + "end web1", want: "failed"},
		"OverlapWithdrawsIt":      {fields: unique, script: "pass 10s; " + fail + "end web1; pass 2m", want: "overlaps failed paused earned=1"},
		"ScalingEndsTheOverlap":   {fields: unique, script: "pass 10s", then: `"instances":3`, want: "paused earned=1"},
		"ScalingKeepsTheFailure":  {script: "place; end web3", then: `"instances":3`, want: "failed"},
		"FixForgetsTheFailure":    {script: "place; end web3", then: `"cmd":"fix"`},
		"FixKeepsWhatIsEarned":    {script: "place; end web1", then: `"cmd":"fix"`, want: "earned=1"},
		"CancelDropsIt":           {script: "place; end web1; cancel force"},
		"ZonesBlock":              {fields: zoned, script: "pass 19s", want: "fallback"},
		"ThenHostsBlock":          {fields: zoned, script: "pass 20s", want: "fallback overlaps paused"},
		"SuccessorFallsBack":      {fields: zoned, script: fail + "end web1", want: "fallback failed"},
		"FixEndsTheFallback":      {fields: zoned, script: "pass 20s", then: `"cmd":"fix"`},
		"EndEndsBoth":             {fields: zoned, script: "pass 20s; place; run web3 web4; kill-done web1 web2", want: "served paused"},
		"DrainFallsBack":          {fields: zoned, script: "place; run web3 web4; kill-done web1 web2; drain s3; pass 1m", want: "fallback served"},
		"DrainEnds":               {fields: zoned, script: "place; run web3 web4; kill-done web1 web2; drain s3; pass 1m; place; run web5", want: "served"},
		"DeadlineRuns":            {fields: deadline, script: "place; pass 20s", want: "rollback=30s"},
		"ProgressExtendsIt":       {fields: deadline, script: "place; pass 20s; run web3", want: "served rollback=50s"},
		"FlappingDoesNot":         {fields: deadline, script: "place; run web3; pass 20s; end web3; run web4", want: "served rollback=30s"},
		"TakeoverRestartsIt":      {fields: deadline, script: "place; pass 20s; next-leader", want: "rollback=50s"},
		"DisconnectionPutsItOff":  {fields: deadline, script: "place; apart; pass 60s", want: "rollback=40s"},
		"NoneOnHold":              {fields: deadline, script: "place; save; restore hold; pass 2m"},
		"ResumeStartsIt":          {fields: deadline, script: "place; save; restore hold; pass 2m; resume", want: "rollback=50s"},
		"NoneForTheRollback":      {fields: deadline, script: "place; pass 50s", want: "served"},
	} {
		t.Run(name, func(t *testing.T) {
			w := servingWorld(t, tc.fields)
			w.force(`"cmd":"new"`)
			w.play(tc.script)
			if tc.then != "" {
				w.force(tc.then)
			}
			require.Equal(t, tc.want, w.upgradeFlags())
		})
	}
}
