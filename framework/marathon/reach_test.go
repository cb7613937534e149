package marathon

import (
	"context"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestReachesHost(t *testing.T) {
	refused, silent := syscall.ECONNREFUSED, os.ErrDeadlineExceeded
	for name, test := range map[string]struct {
		instance, slave error
		want            bool
	}{
		"Cut":                 {silent, silent, false},
		"Rejected":            {refused, refused, false},
		"InstanceDown":        {refused, nil, true},
		"BacklogFull":         {silent, nil, true},
		"HungBehindAFirewall": {nil, silent, true},
		"DownBehindAFirewall": {refused, silent, true},
	} {
		dial := func(_ context.Context, _, address string) (net.Conn, error) {
			conn, _ := net.Pipe()
			return conn, map[string]error{"host:80": test.instance, "host:5051": test.slave}[address]
		}
		probe := Probe{Host: "host", Port: 80, SlaveAddress: "host:5051", Timeout: time.Second}
		require.Equal(t, test.want, reachesHost(t.Context(), probe, dial), name)
	}
}
