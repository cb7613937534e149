package master_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func TestProblems_RefusedLaunches(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newSecured(t, tenantsPolicy(), master.Config{})
		_, on := s.slave()
		p := s.dial("alice")
		p.subscribe(offer.Framework{Name: "f", User: "alice", Roles: []string{"team-alice"}})
		read := func(who, path string) string {
			time.Sleep(time.Second)
			_, body := s.ask(who, "GET "+path, "")
			return body
		}

		large := taskAs("too-large", "alice")
		large.Resources = resource.Must("cpus:1000;mem:32")
		useOffer(p, on, offer.Launch(taskAs("as-bob", "bob"), large))
		require.Regexp(t, `(?s)launch refused.*as-bob.*launch refused.*too-large`, read("operator", "/events"))
		require.Regexp(t, `too-large.*refused: 2.*"launches-refused","severity":"info"`, read("alice", "/problems"))
		require.NotContains(t, read("bob", "/problems")+read("bob", "/events"), "too-large")

		time.Sleep(7 * time.Second)
		var many []offer.Task
		for range 100 {
			many = append(many, large)
		}
		useOffer(p, on, offer.Launch(many...))
		require.Regexp(t, `refused: 102.*"launches-refused","severity":"warning"`, read("alice", "/problems"))
		require.Equal(t, 18, strings.Count(read("operator", "/events"), "launch refused"), "the first 16, the 32nd and the 64th")

		time.Sleep(90 * time.Second)
		require.NotContains(t, read("operator", "/problems"), "launches-refused")
	})
}
