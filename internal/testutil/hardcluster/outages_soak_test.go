//go:build integration && linux && soak

package hardcluster

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

func TestOutages_Standard(t *testing.T) {
	newTesterWith(t, Config{SharedFiles: true}).playAll(fileStoreOutage)
}

// This load has no files, and the leader watches a file store only from its first use.
func TestOutages_Embedded(t *testing.T) { newTester(t, true).playAll() }

// The file store is a directory, so its one fault is to vanish, as a lost mount does.
var fileStoreOutage = outage{
	name:    "unmount the file store",
	cause:   []string{`on desk sh -c 'mv "$LAB/files" "$LAB/files.away"; touch "$LAB/files"'`},
	repair:  []string{`on desk sh -c 'rm "$LAB/files" && mv -T "$LAB/files.away" "$LAB/files"'`},
	namedBy: func(p offer.Problem) bool { return p.Code == "files-unavailable" },
}

// playAll gives every fault to the leader, a follower and each other node. The leader's outages
// come alone, because an election would close the connections whose silence must be noticed.
func (u tester) playAll(ofDependencies ...outage) {
	u.expect(0, "load 2s")
	u.awaitHealth()
	for began := time.Now(); time.Since(began) < time.Minute; {
		u.expect(0, "as operator meros status --check")
		u.expect(0, "check")
	}
	nodes := slices.DeleteFunc(slices.Clone(u.hosts), func(h *host) bool { return len(h.command) == 0 })
	for round, f := range faults {
		leader := u.leadingHost()
		var followers []*host
		var outages []outage
		for i, h := range nodes {
			if problemKind(h) != "master" {
				outages = append(outages, outageOf(h, faults[(round+i)%len(faults)].name))
			} else if h != leader {
				followers = append(followers, h)
			}
		}
		u.play(time.Minute, append(outages, outageOf(followers[round%len(followers)], f.name))...)
		u.awaitHealth()
		u.play(time.Minute, outageOf(u.leadingHost(), f.name))
		u.awaitHealth()
	}
	for _, o := range ofDependencies {
		u.play(time.Minute, o)
		u.awaitHealth()
	}
	require.Contains(u.t, u.eventually(0, "check", "lost=0 unknown=0"), "silent=0")
}

// A job that hangs without a time limit is a standstill that no cluster can see.
func TestOutages_CheckFailsOnASilentStandstill(t *testing.T) {
	u := newTester(t, false)
	u.awaitHealth()
	u.expect(0, "as research meros submit --id research-hung --cpus 0.1 --mem 32 -- sleep 3600")
	require.NoError(t, u.ledger.add("batch job", "research-hung"))
	u.eventually(1, "check", "research-hung: does not end")
}
