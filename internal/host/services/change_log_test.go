package services

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// Each of these has its changes beside it.
const (
	changedCatalogFixture = "testdata/changed-endpoints-v1.json"
	changedFilterFixture  = "testdata/changed-private-ports-v1.json"
)

func TestChangeLog_FixturesOpen(t *testing.T) {
	cat := newCatalog(testSubnet)
	cat.update(fullCopy("db.shop", up("a", "10.0.0.1", 31000), up("b", "10.0.0.2", 31000)), testTime)
	cat.update(changes("gone"), testTime)
	firstCatalog := cat.snapshot()
	cat.update(changes("db.shop", down("a"), up("c", "10.0.0.3", 31001)), testTime)
	cat.updatePorts([]message.ServicePort{{Port: 10000}, {Port: 10001, UDP: true, Name: "db.shop"}})
	cat.Members = map[string][]netip.Addr{"pg": {otherHost}}
	delete(cat.Services, "gone")

	filter := newFilter(FilterConfig{File: filterFixture})
	firstFilter := filter.state.clone()
	filter.Update(&message.Services{Peers: []message.Peer{{Slave: "s-2", State: message.PeerUnfiltered}},
		Guards:    []message.Guard{{Slave: "s-3", IP: "192.0.2.3", Version: 9, Ports: []message.GuardedPorts{{Role: "shop", Numbers: []uint16{31000}}}}},
		Confirmed: []message.Confirmation{{Slave: "s-3", Version: 1, From: "192.0.2.3"}}})
	filter.state.Version++
	filter.state.Since["c2"] = filter.state.Version

	if _, err := os.Stat(changedCatalogFixture); *writeFixture && err != nil {
		catalogs := changeLog[catalog, catalogChange]{path: changedCatalogFixture, diff: (*catalog).changeSince}
		filter.file = newFilter(FilterConfig{File: changedFilterFixture}).file
		require.NoError(t, catalogs.save(firstCatalog))
		require.NoError(t, catalogs.save(cat))
		require.NoError(t, filter.file.save(firstFilter))
		require.NoError(t, filter.file.save(&filter.state))
	}
	got, err := loadCatalog(changedCatalogFixture, testSubnet)
	require.NoError(t, err)
	require.Equal(t, cat, got)
	require.Equal(t, filter.state, newFilter(FilterConfig{File: changedFilterFixture}).state)
}

func TestChangeLog_NarrowPortsFixtureOpens(t *testing.T) {
	const fixture = "testdata/narrow-endpoints-v1.json"
	cat := newCatalog(testSubnet)
	cat.updatePorts([]message.ServicePort{{Port: 10000, Name: "db", Narrow: true}, {Port: 10001, Name: "web"}})
	first := cat.snapshot()
	cat.updatePorts([]message.ServicePort{{Port: 10001, Name: "web", Narrow: true}})

	if _, err := os.Stat(fixture); *writeFixture && err != nil {
		log := changeLog[catalog, catalogChange]{path: fixture, diff: (*catalog).changeSince}
		require.NoError(t, log.save(first))
		require.NoError(t, log.save(cat))
	}
	got, err := loadCatalog(fixture, testSubnet)
	require.NoError(t, err)
	require.Equal(t, cat, got)
}

func TestChangeLog_ReadsBackEveryState(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	log := changeLog[catalog, catalogChange]{path: filepath.Join(t.TempDir(), catalogFile), diff: (*catalog).changeSince}
	stored := func() string {
		c, err := loadCatalog(log.path, testSubnet)
		require.NoError(t, err)
		return asJSON(t, c)
	}
	c, now := newCatalog(testSubnet), testTime
	for range 300 { // enough to be folded in several times
		name, task := fmt.Sprint("app-", r.IntN(4)), offer.TaskID(fmt.Sprint(r.IntN(3)))
		all := []*message.Services{fullCopy(name), changes(name, down(task)), changes(name, up(task, "10.0.0.1", uint16(r.IntN(9)))),
			{Updates: []message.ServiceUpdate{{Name: name, Replace: true}}}, {Ports: []message.ServicePort{{Port: uint16(r.IntN(3)), Name: name, Narrow: r.IntN(2) == 0}}}}
		now = now.Add(5 * time.Hour)
		c.update(all[r.IntN(len(all))], now)
		c.expire(now)
		require.NoError(t, log.save(c.snapshot()))
		require.Equal(t, asJSON(t, c), stored())
	}

	require.NoError(t, log.replace(c.snapshot()))
	c.update(changes("last"), now)
	require.NoError(t, log.save(c.snapshot()))
	lines, err := os.ReadFile(log.path + changesSuffix)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(log.path+changesSuffix, append(lines, `{"services":{"last":nu`...), 0o600))
	require.Equal(t, asJSON(t, c), stored(), "a torn line is left out")

	empty := asJSON(t, newCatalog(testSubnet))
	require.NoError(t, os.WriteFile(log.path, []byte(empty), 0o600))
	require.Equal(t, empty, stored(), "the changes belong to another file")
}

func asJSON(t *testing.T, c *catalog) string {
	c = c.snapshot()
	if len(c.Ports) == 0 {
		c.Ports = nil
	}
	text, err := json.Marshal(c)
	require.NoError(t, err)
	return string(text)
}

// manyApps is the full copy of a cluster with so many apps of three instances, each with a service port.
func manyApps(n int) *message.Services {
	m := &message.Services{Reset: true, All: true}
	for i := range n {
		u := message.ServiceUpdate{Name: fmt.Sprint("app-", i), Exists: true, Replace: true}
		for _, task := range []offer.TaskID{"a", "b", "c"} {
			ch := up(task, "192.0.2.2", uint16(20000+3*i+len(u.Changes)))
			ch.Endpoint.Ports[0].ServicePort = uint16(10000 + i)
			u.Changes = append(u.Changes, ch)
		}
		m.Updates = append(m.Updates, u)
		m.Ports = append(m.Ports, message.ServicePort{Port: uint16(10000 + i), Name: u.Name})
	}
	return m
}

func TestServer_ARestartElsewhereWritesLittle(t *testing.T) {
	s := offline(t, Config{})
	s.catalog.subnet = netip.MustParsePrefix("198.18.0.0/20")
	s.take(t, manyApps(1000))
	path := filepath.Join(s.cfg.Dir, catalogFile)
	before, err := os.Stat(path)
	require.NoError(t, err)
	written := 0
	s.apply = func(_ context.Context, script string) error { written += len(script); return nil }
	s.take(t, changes("app-7", down("a")))
	s.take(t, changes("app-7", up("d", "192.0.2.3", 31000)))

	after, err := os.Stat(path)
	require.NoError(t, err)
	require.True(t, os.SameFile(before, after))
	lines, err := os.ReadFile(path + changesSuffix)
	require.NoError(t, err)
	require.Positive(t, written)
	require.Less(t, written+len(lines), 2000)
}

func TestCatalog_KeepsPortsThatTheLeaderConfirms(t *testing.T) {
	c := newCatalog(testSubnet)
	c.update(fullCopy("db"), testTime)
	c.update(&message.Services{Reset: true, KeepPorts: true}, testTime)
	require.Len(t, c.Ports, 1)
	c.update(&message.Services{Reset: true}, testTime)
	require.Empty(t, c.Ports)
}
