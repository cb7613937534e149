//go:build integration

package slave

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

// The listener demands a token, as version 2 of EC2's metadata service does.
func TestReclaim_ANoticeDrainsTheSlaveUntilItIsWithdrawn(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	var left, reads atomic.Int64
	left.Store(int64(time.Hour))
	at := time.Now()
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodPut && r.URL.Path == "/latest/api/token" && r.Header.Get("X-aws-ec2-metadata-token-ttl-seconds") != "":
			fmt.Fprint(w, "secret")
		case r.Header.Get("X-aws-ec2-metadata-token") != "secret":
			w.WriteHeader(http.StatusUnauthorized)
		case left.Load() == 0:
			http.NotFound(w, r)
		default:
			reads.Add(1)
			fmt.Fprintf(w, `{"action": "terminate", "time": %q}`, at.Add(time.Duration(left.Load())).Format(time.RFC3339))
		}
	}))
	t.Cleanup(service.Close)
	m, _ := startChecked(t, workDir(t), func(s *Slave) { s.cfg.ReclaimNotice = service.URL + "/notice" })
	testenv.Eventually(t, "a distant notice is read", func() bool { return reads.Load() > 0 })
	stubborn := command("stubborn", "trap '' TERM; sleep 1000")
	stubborn.Kill.Grace = time.Hour
	m.send(launch(stubborn))
	m.state("stubborn", offer.Running)

	left.Store(int64(time.Second))
	require.Equal(t, message.Unfit, m.awaitProblem("slave-reclaimed"))
	require.Equal(t, offer.ReasonSlaveDraining, m.state("stubborn", offer.Killed).Reason)

	left.Store(0)
	testenv.Eventually(t, "the slave is fit again", func() bool { return m.pong.Load().Condition == message.Fit })
	m.send(launch(command("later", "true")))
	m.state("later", offer.Running)
	require.ErrorContains(t, Config{WorkDir: "d", Masters: []string{"m:1"}, ReclaimNotice: "notice"}.Validate(), `ReclaimNotice is "notice"`)
}
