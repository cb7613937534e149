package master_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/usage"
	"github.com/meros-project/meros/master"
)

func TestUsage_ATenantSeesItsOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSecured(t, tenantsPolicy(), master.Config{})
		s.tenant(s.slave()) // its task has held 1 cpu and 128 MB for a second
		time.Sleep(35 * time.Second)
		get := func(who, query string) string {
			status, text := s.ask(who, "GET /usage"+query, "")
			require.Equal(t, http.StatusOK, status, text)
			return text
		}
		const heading = "role,day,cpu_hours,mem_gib_hours,gpu_hours,disk_gib_hours\n"
		for _, who := range []string{"alice", "alice-token", "viewer", "operator"} {
			require.Equal(t, heading+`"team-alice",2000-01-01,0.010000,0.001250,0.000000,0.000000`+"\n", get(who, "?format=CSV"), who)
		}
		require.JSONEq(t, `{"since": "2000-01-01", "until": "2000-01-01", "usage": [
			{"role": "team-alice", "cpu_hours": 0.01, "mem_gib_hours": 0.00125, "gpu_hours": 0, "disk_gib_hours": 0}]}`,
			get("alice", "?since=1d&total=true&role=team-alice"))
		require.Contains(t, get("bob", ""), `"usage":[]`)
		require.Equal(t, heading, get("bob", "?format=csv&role=team-alice"))
		require.Equal(t, heading, get("operator", "?format=csv&role=team"))
		require.Equal(t, heading, get("operator", "?format=csv&until=1999-12-31"))
		for query, want := range map[string]string{"?format=xls": "must be json or csv", "?since=x": "must be a date"} {
			status, text := s.ask("alice", "GET /usage"+query, "")
			require.Equal(t, http.StatusBadRequest, status)
			require.Contains(t, text, want)
		}
	})
}

// Each round ends well before the periodic write, so only the handover can save its use.
func TestUsage_SurvivesHandoversAndRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t)
		addresses := c.StartAll()
		cpuSeconds := func() float64 {
			time.Sleep(time.Second) // for a fresh view
			w := httptest.NewRecorder()
			c.Masters[c.Leader()].Handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://localhost/usage", nil))
			var answer struct{ Usage []usage.Row }
			require.NoError(t, json.Unmarshal(w.Body.Bytes(), &answer), w.Body.String())
			require.Len(t, answer.Usage, 1, w.Body.String())
			return answer.Usage[0].CPUHours * 3600
		}
		run := func() { // three tasks hold one cpu for two seconds each
			l := c.load(3, addresses)
			<-l.done
			l.stop(t)
		}
		run()
		require.InDelta(t, 6, cpuSeconds(), 0.1)
		first := c.Leader()
		require.NoError(t, c.Masters[first].Transfer(t.Context(), c.Peers[(first+1)%3].ID))
		second := c.Successor(first)
		require.InDelta(t, 6, cpuSeconds(), 0.1)

		run()
		c.Stop(second)
		c.StopAll()
		c.StartAll()
		require.InDelta(t, 12, cpuSeconds(), 0.1)
		c.StopAll()
	})
}
