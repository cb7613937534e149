package zookeeper

import (
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/internal/testutil/zkserver"
)

// watches are the sessions that watch each path below prefix, as the server tells.
func watches(t *testing.T, s *server, prefix string) map[string][]string {
	c, err := net.Dial("tcp", s.address)
	require.NoError(t, err)
	defer c.Close()
	require.NoError(t, c.SetDeadline(time.Now().Add(patience)))
	_, err = io.WriteString(c, "wchp")
	require.NoError(t, err)
	text, err := io.ReadAll(c)
	require.NoError(t, err)
	found, path := map[string][]string{}, ""
	for line := range strings.Lines(string(text)) {
		if session, is := strings.CutPrefix(line, "\t"); !is {
			path = strings.TrimSpace(line)
		} else if strings.HasPrefix(path, prefix) {
			found[path] = append(found[path], strings.TrimSpace(session))
		}
	}
	return found
}

// Of many candidates each is watched by the one after it, and nobody watches the list: the end of one wakes one.
func TestTheEndOfAMasterWakesOneOther(t *testing.T) {
	t.Parallel()
	const masters = 6
	servers := startServers(t, zkserver.Options{Config: "4lw.commands.whitelist=srvr,wchp\n"})
	cfg := Config{Address: url(servers, "/herd"), SessionTimeout: 30 * time.Second}
	var members []*member
	for i := range masters {
		members = append(members, startMember(t, i, cfg))
	}
	commit(t, nextOf(t, members...), "a", members...)
	agree(t, "a", members...)
	const candidates = "/herd/meros/candidates"
	testenv.Eventually(t, "each but the last is watched by one", func() bool {
		found := watches(t, servers[0], candidates)
		for _, sessions := range found {
			if len(sessions) != 1 {
				return false
			}
		}
		return len(found) == masters-1 && found[candidates] == nil
	})
}
