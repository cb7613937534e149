package slurm

import (
	"encoding/json"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSrun_WarnsOfNodesThatDoNotJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		warnings := func(last grant, delay time.Duration) string {
			near, far := net.Pipe()
			defer near.Close()
			time.AfterFunc(delay, func() { _ = json.NewEncoder(far).Encode(grant{Step: 3}) })
			var out strings.Builder
			c := &call{errOut: &out}
			require.NoError(t, c.receiveGrant(&link{in: json.NewDecoder(near)}, &jobFile{Hosts: []string{"s2", "s1"}}, &last))
			require.Equal(t, grant{Step: 3}, last)
			return out.String()
		}
		require.Contains(t, warnings(grant{}, time.Minute), "cannot connect to s2")
		require.Empty(t, warnings(grant{}, time.Second))
		require.Empty(t, warnings(grant{Waiting: true}, time.Minute), "it waits for another step")
	})
}
