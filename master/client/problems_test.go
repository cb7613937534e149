package client_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master/client"
)

func TestProblems_MixedMasters(t *testing.T) {
	// A master without pages of its own sends the caller to its leader, or says that there is none.
	serve := func(leader string, pages map[string]string) string {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch page, ok := pages[r.URL.Path]; {
			case ok:
				_, _ = io.WriteString(w, page)
			case r.URL.Path != "/state-summary":
				http.NotFound(w, r)
			case leader == "":
				w.WriteHeader(http.StatusServiceUnavailable)
			default:
				http.Redirect(w, r, leader+r.URL.Path, http.StatusTemporaryRedirect)
			}
		}))
		t.Cleanup(s.Close)
		return s.URL
	}
	leader := serve("", map[string]string{"/state-summary": `{}`, "/problems": `{"leader":"m1:1","problems":[{"kind":"slave","subject":"s-1","message":"is full"}]}`})
	isolated := serve("", map[string]string{"/problems": `{"problems":[{"kind":"cluster","subject":"c","message":"has no leader"}]}`})
	oldLeader := serve("", map[string]string{"/members": `{"members":[{"address":"127.0.0.1:1","unresponsive":true}]}`,
		"/state-summary": `{"cluster":"c","slaves":[{"id":"s-1","hostname":"h","state":"unreachable"}],"frameworks":[{"id":"f-1","name":"a"},
		{"id":"f-2","name":"b","connected":true,"problems":[{"kind":"job","subject":"j","message":"has failed"}]}]}`})
	for name, c := range map[string]struct {
		masters []string
		want    string
	}{
		"LeaderWins":     {[]string{isolated, isolated, leader}, "[slave s-1 is full]"},
		"NoLeader":       {[]string{isolated}, "[cluster c has no leader]"},
		"NoLeaderAndOld": {[]string{isolated, serve("", nil)}, "[cluster c has no leader]"},
		"OldFollower":    {[]string{serve(leader, nil)}, "[slave s-1 is full]"},
		"OldLeader": {[]string{isolated, oldLeader}, "[cluster c can start no task: no slave is connected master 127.0.0.1:1 does not answer " +
			"slave s-1 (h) is unreachable framework f-1 (a) is disconnected b: job j has failed]"},
	} {
		cl, err := client.New(client.Config{Masters: c.masters, LeaderWait: time.Nanosecond})
		require.NoError(t, err)
		list, err := cl.Problems(t.Context())
		require.NoError(t, err, name)
		require.Equal(t, c.want, fmt.Sprint(list), name)
		cl.Close()
	}
}
