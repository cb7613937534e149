package node_test

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

// A child that the program is starting holds copies of its sockets until it calls exec, so the port of
// a node that has just stopped may still be taken.
func TestStart_PortIsHeldForAMoment(t *testing.T) {
	t.Parallel()
	kinds := map[string]func(r *replica){
		"replica": func(r *replica) {
			r.cfg.Masters = []string{r.cfg.Advertise}
		},
		"plain master": func(r *replica) {
			r.cfg.Masters, r.cfg.Secret = nil, ""
		},
		"worker with a framework": func(r *replica) {
			leader := newReplicas(r.t)[0]
			leader.cfg.Masters, leader.cfg.Secret, leader.cfg.Listen = nil, "", leader.cfg.Advertise
			require.NoError(r.t, leader.start().outcome())
			r.cfg.Masters, r.cfg.Secret = []string{leader.cfg.Advertise}, ""
			r.cfg.NoMaster, r.cfg.NoSlave = true, false
		},
	}
	for kind, configure := range kinds {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			r := newReplicas(t)[0]
			r.cfg.Listen = r.cfg.Advertise
			configure(r)

			held, err := net.Listen("tcp", r.cfg.Listen)
			require.NoError(t, err)
			released := make(chan error, 1)
			time.AfterFunc(250*time.Millisecond, func() { released <- held.Close() })

			require.NoError(t, r.start().outcome())
			require.NoError(t, <-released)
			testenv.Eventually(t, "the node listens", func() bool {
				conn, err := net.Dial("tcp", r.cfg.Listen)
				return err == nil && conn.Close() == nil
			})
		})
	}
}
