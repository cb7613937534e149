package controller

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/controller/internal/controllercore"
)

// expiring has an object deleted some time after all its tasks have finished.
func expiring(after time.Duration) Kind[script, tally] {
	kind := scriptKind()
	kind.Reconcile = func(o *scripted, p *Pass) error {
		err := follow(o, p)
		if o.Status.Finished == len(o.Spec.Keys) {
			p.DeleteAfter(after)
		}
		return err
	}
	return kind
}

func (s *simCluster) exists(name string) bool { return s.get(name).Generation > 0 }

func TestDeleteAfter_CountsFromTheFirstPassThatAsks(t *testing.T) {
	for _, after := range []time.Duration{0, 20 * time.Second, 5 * time.Minute} {
		s := simulate(t, 1, expiring(after))
		s.apply("job", script{Keys: keys(1), Command: "true"})
		s.apply("service", script{Keys: keys(1)})
		s.Until(time.Minute, func() bool { return !s.exists("job") || !s.get("job").ExpiringSince.IsZero() })
		ended := s.Now()

		s.Until(10*time.Minute, func() bool { return !s.exists("job") })
		require.WithinRange(t, s.Now(), ended.Add(after-time.Second), ended.Add(after+min(after/2, time.Minute)+2*time.Second))
		require.True(t, s.exists("service"))
		s.Run(2 * time.Minute)
		require.NotContains(t, s.entries(), "expiry")
	}
}

func TestDeleteAfter_CountsRunningTimeAcrossTakeovers(t *testing.T) {
	s := simulate(t, 1, expiring(10*time.Minute))
	s.apply("a", script{})
	s.Run(8*time.Minute + 30*time.Second)
	s.f.Kill()
	s.Run(15 * time.Minute)

	s.restart()
	s.Run(time.Minute)
	require.True(t, s.exists("a"), "time without a controller does not count")
	s.Run(3 * time.Minute)
	require.False(t, s.exists("a"), "the time before the takeover does")
}

func TestDeleteAfter_BeginsAgainWithANewSpec(t *testing.T) {
	s := simulate(t, 1, expiring(3*time.Minute))
	s.apply("changed", script{})
	s.apply("revived", script{})
	s.Run(2 * time.Minute)
	s.apply("changed", script{Command: "true"})
	s.apply("revived", script{Keys: keys(1)})

	s.Run(150 * time.Second)
	require.True(t, s.exists("changed"))
	s.Run(2 * time.Minute)
	require.False(t, s.exists("changed"))
	require.True(t, s.exists("revived"))
}

func TestDeleteAfter_NeverWipesVolumes(t *testing.T) {
	s := simulate(t, 1, expiring(0))
	s.apply("db", script{Keys: keys(1), Volume: true})
	s.await("db", tally{Ready: 1})
	s.apply("db", script{})
	s.Run(time.Minute)
	require.Contains(t, s.get("db").Error, `DeleteAfter: the key "0" has persistent volumes`)
	require.Equal(t, []string{"0"}, s.get("db").Volumes)

	s.apply("db", script{Wipe: keys(1)})
	s.Until(time.Minute, func() bool { return !s.exists("db") })
}

func TestDeleteAfter_RefusesANegativeDuration(t *testing.T) {
	kind := expiring(-time.Second)
	r := kind.pass(controllercore.Input{Record: controllercore.Record{Spec: json.RawMessage("{}"), Status: json.RawMessage("{}")}})
	require.Contains(t, r.Err, "DeleteAfter -1s: is out of range")
}
