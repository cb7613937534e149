//go:build integration && linux

package hardcluster

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/offer"
)

// A fault has the commands of lab that cause and repair it, each of which takes a host.
type fault struct {
	name          string
	cause, repair []string
}

var faults = []fault{
	{"kill", []string{"kill"}, []string{"start"}},
	{"pause", []string{"pause"}, []string{"resume"}},
	{"cut", []string{"cut"}, []string{"heal"}},
	{"power-off", []string{"cut", "power-off"}, []string{"heal", "start"}}, // so no peer sees a connection close
}

// An outage is one fault of one host or dependency.
type outage struct {
	name          string
	host          *host    // nil for a dependency
	cause, repair []string // lines for lab
	namedBy       func(offer.Problem) bool
}

// problemKind returns the Kind of the problems about a host's node.
func problemKind(h *host) string {
	switch {
	case h.command[1] == "master" || slices.Contains(replicas, h.name):
		return "master"
	case h.command[1] == "slave" || h.command[0] == product:
		return "slave"
	}
	return "framework"
}

func outageOf(h *host, faultName string) outage {
	f := faults[slices.IndexFunc(faults, func(f fault) bool { return f.name == faultName })]
	o := outage{name: f.name + " " + h.name, host: h}
	for _, command := range f.cause {
		o.cause = append(o.cause, command+" "+h.name)
	}
	for _, command := range f.repair {
		o.repair = append(o.repair, command+" "+h.name)
	}
	// A master's subject is its address. Other subjects are IDs, and a name follows in brackets.
	subject := regexp.MustCompile(`^` + problemKind(h) + ` (\S+ \()?(` + h.name + `|` + regexp.QuoteMeta(h.ip()) + `)\b`)
	o.namedBy = func(p offer.Problem) bool { return !isOfTransfers(p) && subject.MatchString(p.String()) }
	return o
}

// isOfTransfers reports whether a problem stems from the test's own changes of leader.
func isOfTransfers(p offer.Problem) bool { return p.Code == "leader-unstable" }

// play causes outages together. Each must be listed, be listed by the next leader too, and go after
// its repair. The limit holds for each of these steps.
func (u tester) play(limit time.Duration, outages ...outage) {
	for _, o := range outages {
		for _, line := range o.cause {
			u.expect(0, line)
		}
	}
	u.awaitListing("listed", true, limit, outages)
	u.transferLeadership(outages)
	u.awaitListing("listed after a failover", true, limit, outages)
	for _, o := range outages {
		for _, line := range o.repair {
			u.expect(0, line)
		}
	}
	u.awaitListing("gone", false, limit, outages)
}

// awaitListing waits for one list that names all outages, or none.
func (u tester) awaitListing(step string, want bool, limit time.Duration, outages []outage) {
	began := time.Now()
	logged := map[string]bool{}
	require.NoError(u.t, await(u.t.Context(), func() error {
		asked := time.Since(began)
		problems, err := u.as(operator).problems(u.t.Context())
		var open []string
		for _, o := range outages {
			if err != nil || slices.ContainsFunc(problems, o.namedBy) != want {
				open = append(open, o.name)
			} else if !logged[o.name] {
				logged[o.name] = true
				u.t.Logf("%s: %s in %v", o.name, step, time.Since(began).Round(time.Second))
			}
		}
		if len(open) == 0 {
			return nil
		}
		err = fmt.Errorf("%s: not %s after %v: problems %q, error %v", strings.Join(open, ", "), step, asked, problems, err)
		require.Less(u.t, asked, limit, err)
		return err
	}))
}

// transferLeadership has another master lead, among those that no outage affects.
func (u tester) transferLeadership(outages []outage) {
	ctx, former := u.t.Context(), u.leadingHost()
	require.NoError(u.t, await(ctx, func() error {
		var members harness.Members
		err := u.as(operator).decode(ctx, &members, "members")
		for _, m := range members {
			name, _, _ := net.SplitHostPort(m.Address)
			affected := slices.ContainsFunc(outages, func(o outage) bool { return o.host != nil && o.host.isCalled(name) })
			if !m.Voter || affected || former.isCalled(name) {
				continue
			}
			if m.Leader {
				return nil
			}
			err = u.as(operator).run(ctx, "members", "--transfer", m.Address)
			break
		}
		return fmt.Errorf("%s still leads: %v", former.name, err)
	}))
}

func (u tester) leadingHost() *host {
	var hosts []*host
	require.NoError(u.t, await(u.t.Context(), func() (err error) {
		hosts, err = u.findHosts(u.t.Context(), "leader")
		return err
	}))
	return hosts[0]
}

// awaitHealth waits until nothing is listed.
func (u tester) awaitHealth() {
	require.NoError(u.t, await(u.t.Context(), func() error {
		problems, err := u.as(operator).problems(u.t.Context())
		if problems = slices.DeleteFunc(problems, isOfTransfers); len(problems) > 0 {
			return fmt.Errorf("a healthy cluster lists %q", problems)
		}
		return err
	}))
}

func TestSilentStandstills(t *testing.T) {
	const soon, late = 50 * time.Second, 70 * time.Second
	for _, c := range []struct {
		moves, listed time.Duration
		want          int
	}{{late, late, 1}, {soon, late, 0}, {late, soon, 0}} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			standing := func() []string { return []string{fmt.Sprint("moved: ", time.Since(began) > c.moves)} }
			listed := func() bool { return time.Since(began) > c.listed }
			require.Len(t, silentStandstills(t.Context(), standing, listed), c.want, "%+v", c)
		})
	}
}
