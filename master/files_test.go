package master_test

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/offer"
)

var putFile = fmt.Sprintf("PUT /filestore/sha256/%x", sha256.Sum256([]byte("x")))

// The file store has routes of its own, which TestEveryRouteAndMessageAgainstEveryCaller does not see.
func TestFiles_EveryRouteAgainstEveryCaller(t *testing.T) {
	const writers = ops + " slave alice bob"
	const viewers = writers + " viewer"
	synctest.Test(t, func(t *testing.T) {
		x := newSecured(t, tenantsPolicy(), master.Config{Files: filestore.Dir(t.TempDir())})
		for _, row := range []struct{ request, body, who string }{
			{"GET /filestore", "", viewers}, {"GET /filestore/ready", "", viewers},
			{"GET /filestore/none", "", viewers}, {"POST /filestore/verify/none", "", viewers},
			{putFile, "x", writers}, {"POST /filestore/find", "[]", writers}, {"POST /filestore/renew", "[]", writers},
			{"PUT /filestore/batch", "x", writers}, {"POST /filestore/batch", "[]", viewers}, {"POST /filestore/room", "[]", writers},
			{"POST /filestore/collect", "", writers}, {"POST /filestore/resume", "", ops},
		} {
			for _, who := range append(slices.Sorted(maps.Keys(certified)), "anonymous", "viewer-token", "alice-token") {
				want := []int{http.StatusUnauthorized, http.StatusForbidden}
				if (allowed{policy: row.who}).has(who, true) {
					want = []int{http.StatusOK, http.StatusBadRequest} // "none" is no reference
				}
				status, answer := x.ask(who, row.request, row.body)
				assert.Contains(t, want, status, "%s: %s: %s", who, row.request, answer)
			}
		}
	})
}

func TestFiles_CountAgainstTheFrameworksTenant(t *testing.T) {
	command, function, member := taskAs("t", ""), taskAs("t", ""), taskAs("t", "")
	command.Files = &offer.Files{Tenant: "bob"}
	function.Command, function.Function = nil, "f"
	member.Command = nil
	group := offer.LaunchGroup(member)
	group.Executor = &offer.Executor{ID: "e", Function: "f"}
	for name, op := range map[string]offer.Operation{"command": offer.Launch(command), "function": offer.Launch(function),
		"group": group} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x := newSecured(t, tenantsPolicy(), master.Config{})
				slave, on := x.slave()
				p := x.dial("alice")
				p.subscribe(offer.Framework{Name: "f", User: "alice", Roles: []string{"team-alice"}})
				useOffer(p, on, op)
				files := next[*message.Launch](slave).Tasks[0].Files
				require.NotNil(t, files)
				require.Equal(t, "alice", files.Tenant)
			})
		})
	}
}

// The masters cannot see the records of a framework whose store is elsewhere.
func TestFiles_AreKeptWhileAnyFrameworkIsAway(t *testing.T) {
	testenv.Integration(t) // slow
	synctest.Test(t, func(t *testing.T) {
		x := newSecured(t, tenantsPolicy(), master.Config{Files: filestore.Dir(t.TempDir())})
		p := x.dial("alice")
		p.subscribe(offer.Framework{Name: "f", Roles: []string{"team-alice"}, FailoverTimeout: 100 * time.Hour})
		status, answer := x.ask("alice", putFile, "x")
		require.Equal(t, http.StatusOK, status, answer)
		p.c.Close()
		time.Sleep(27 * time.Hour)
		_, answer = x.ask("alice", "GET /filestore", "")
		require.Contains(t, answer, `"files":1`)
	})
}
