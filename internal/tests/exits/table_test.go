//go:build integration

package exits

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/slave"
)

var rewrite = flag.Bool("rewrite", false, "write the table into the manual")

// An exit is a row of the table.
type exit struct {
	name, title string
	provide     func(c *cluster) // the machine that gets all the work
	happen      func(c *cluster, m *machine)
	planned     bool // no warning may appear, unless a volume goes for good
	noVolume    bool // it cannot happen to a machine with a volume
}

var exits = []exit{
	{name: "Drain", title: "`meros drain`", provide: one(permanent), planned: true, happen: func(c *cluster, m *machine) {
		c.run("drain --wait --deadline 1m " + m.name)
	}},
	{name: "Maintenance", title: "goes down for maintenance, and returns", provide: one(permanent), planned: true, happen: func(c *cluster, m *machine) {
		c.takeDown(m, time.Hour)
		m.reboot(3 * time.Minute)
		c.request(http.MethodPost, "/machine/up", m.id(), nil)
	}},
	{name: "Leave", title: "stop with `--leave`", provide: one(autoscaled), planned: true, happen: func(c *cluster, m *machine) {
		require.NoError(c.t, m.stop())
	}},
	{name: "Restart", title: "slave stops for 40 s", provide: one(permanent), planned: true, happen: func(c *cluster, m *machine) {
		require.NoError(c.t, m.stop())
		time.Sleep(40 * time.Second)
		require.NoError(c.t, m.start())
	}},
	{name: "Reboot", title: "reboot", provide: one(permanent), happen: func(_ *cluster, m *machine) { m.reboot(time.Minute) }},
	{name: "Vanish", title: "vanishes", provide: one(permanent), happen: func(_ *cluster, m *machine) { vanish(m) }},
	{name: "Together", title: "4 ephemeral slaves vanish from a cluster of 6", provide: withShortLease, happen: func(c *cluster, m *machine) {
		vanish(m, c.join("spot2", autoscaled), c.join("spot3", autoscaled), c.join("spot4", autoscaled))
		c.await("the app's replacement", 20*time.Second, func() bool { return len(c.startsOf("app")) == 2 })
	}},
	{name: "Reclaim", title: "reclaim notice", provide: withNotice, planned: true, happen: func(c *cluster, m *machine) {
		notice := fmt.Appendf(nil, `{"time": %q}`, time.Now().Add(30*time.Second).Format(time.RFC3339))
		require.NoError(c.t, os.WriteFile(m.cfg.ReclaimNotice, notice, 0o600))
		time.Sleep(30 * time.Second)
		vanish(m)
	}},
	{name: "Pool", title: "`meros pool delete --drain`", provide: fromPool, planned: true, noVolume: true, happen: func(c *cluster, m *machine) {
		c.run("pool delete --drain rented")
		c.await("the machine's deletion", patience, func() bool { return m.kernel.up.Err() != nil })
	}},
	{name: "Prune", title: "vanishes, and is pruned", provide: withShortLease, noVolume: true, happen: func(c *cluster, m *machine) {
		vanish(m)
		time.Sleep(2 * time.Minute)
		require.NotContains(c.t, c.run("slaves"), m.name)
	}},
	{name: "Gone", title: "`meros gone`", provide: one(permanent), happen: func(c *cluster, m *machine) {
		vanish(m)
		c.run("gone --yes " + m.name)
	}},
}

func one(cfg slave.Config) func(*cluster) { return func(c *cluster) { c.join("going", cfg) } }

// withShortLease saves processor time. The row Vanish waits for the default lease.
func withShortLease(c *cluster) {
	c.cronLease = "PT1M"
	c.join("going", autoscaled)
}

func withNotice(c *cluster) {
	c.join("going", slave.Config{Ephemeral: true, ReclaimNotice: c.path("notice")})
}

func fromPool(c *cluster) {
	require.NoError(c.t, c.master.Master().SetPool(c.t.Context(), pool.Pool{Name: "rented", Provider: "cloud", Max: 1,
		Types: []pool.Type{{Name: "large", Resources: machineSize}}}))
}

func (m *machine) id() json.RawMessage { return fmt.Appendf(nil, `[{"hostname": %q}]`, m.name) }

func (c *cluster) takeDown(m *machine, window time.Duration) {
	const schedule = `{"windows": [{"machine_ids": %s, "unavailability": {"start": {"nanoseconds": %d}, "duration": {"nanoseconds": %d}}}]}`
	c.request(http.MethodPost, "/maintenance/schedule", json.RawMessage(fmt.Sprintf(schedule, m.id(), time.Now().UnixNano(), window)), nil)
	c.request(http.MethodPost, "/machine/down", m.id(), nil)
	c.await("an empty machine", time.Minute, func() bool { return len(m.kernel.Running()) == 0 })
	time.Sleep(time.Second) // for the last statuses
}

func (m *machine) reboot(takes time.Duration) {
	require.NoError(m.c.t, m.stop())
	m.kernel.halt()
	time.Sleep(takes)
	m.boot()
	require.NoError(m.c.t, m.start())
}

// patience outlasts the longest default lease.
const patience = 12 * time.Minute

// load starts the work on the exit's machine, and then adds room elsewhere.
func (c *cluster) load(e exit) map[string]progress {
	e.provide(c)
	begun := map[string]progress{}
	for _, k := range kinds {
		if k.name != "volume" || !e.noVolume {
			begun[k.name] = k.begin(c)
			c.await("the start of "+k.name, time.Minute, func() bool { return len(c.startsOf(k.name)) == k.tasks })
		}
	}
	c.join("ash", permanent)
	c.join("birch", permanent)
	time.Sleep(10 * time.Second)
	return begun
}

// row plays an exit, and returns its line of the table.
func (c *cluster) row(e exit) string {
	begun := c.load(e)
	e.happen(c, c.allMachines()[0])
	time.Sleep(40 * time.Second)
	close(c.finished)

	var cells []string
	for began := time.Now(); cells == nil || slices.Contains(cells, silence) && time.Since(began) < patience; {
		time.Sleep(20*time.Second + time.Since(began)/8)
		status := c.run("status")
		cells = nil
		for _, k := range kinds {
			cells = append(cells, c.cell(k, begun[k.name], status))
		}
	}
	assert.NotContains(c.t, cells, silence, c.run("status"))

	if ok, err := begun["run"](); !ok && err == nil {
		c.run("gone --yes s-1") // as its problem advises
		c.await("the end of meros run", 2*time.Minute, func() bool {
			_, err := begun["run"]()
			return err != nil
		})
	}
	return "| " + e.title + " | " + strings.Join(cells, " | ") + " |"
}

const silence = "DROPPED IN SILENCE"

// excuses has the problems that must explain a wait. No other kind of work may wait for good.
var excuses = map[string]*regexp.Regexp{
	"volume": regexp.MustCompile(`/volume has 0 of 1 .*meros (gone|reactivate) s-1|volume-missing, critical.*\n.*meros volumes restore`),
	"run":    regexp.MustCompile(`tasks-unreachable, warning.*\n.*meros gone s-1`),
}

func (c *cluster) cell(k kind, p progress, status string) string {
	if p == nil {
		return "-"
	}
	hosts := c.startsOf(k.name)
	leftItsData := k.name == "volume" && hosts[len(hosts)-1] != hosts[0]

	switch ok, err := p(); {
	case err != nil:
		c.t.Log(k.name, "has failed:", err)
		return "**fails**"
	case leftItsData:
	case ok && len(hosts) == k.tasks:
		return "goes on"
	case ok:
		return "repeats"
	case excuses[k.name] != nil && excuses[k.name].MatchString(status):
		return "**waits**"
	}
	return silence
}

func TestTable(t *testing.T) {
	const manual = "../../../docs/failures.md"
	text, err := os.ReadFile(manual)
	require.NoError(t, err)
	printed := regexp.MustCompile(`(?m)^\| exit \|.*(\n\|.*)*`).FindString(string(text))

	header := "| exit |"
	for _, k := range kinds {
		header += " " + k.title + " |"
	}
	var rows []string
	for _, e := range exits {
		t.Run(e.name, func(t *testing.T) {
			inCluster(t, func(t *testing.T, c *cluster) {
				row := c.row(e)
				rows = append(rows, row)
				assert.True(t, *rewrite || strings.Contains(printed, row), "the manual lacks this row; if it is right, pass -rewrite\n%s", row)
			})
		})
	}
	if t.Failed() || len(rows) < len(exits) {
		return
	}

	table := header + "\n|" + strings.Repeat("---|", len(kinds)+1) + "\n" + strings.Join(rows, "\n")
	if *rewrite {
		require.NotEmpty(t, printed)
		require.NoError(t, os.WriteFile(manual, []byte(strings.Replace(string(text), printed, table, 1)), 0o644))
		return
	}
	require.Equal(t, table, printed)
}

func TestPlanned_Exits(t *testing.T) {
	for _, e := range exits {
		if !e.planned {
			continue
		}
		// A drain without a window that strands a volume fails the check; see TestPlanned_ADrainExcusesNoOutage.
		e.noVolume = !slices.Contains([]string{"Maintenance", "Restart"}, e.name)
		t.Run(e.name, func(t *testing.T) {
			inCluster(t, func(_ *testing.T, c *cluster) {
				c.load(e)
				c.quietly(func() { e.happen(c, c.allMachines()[0]) })
				close(c.finished)
				time.Sleep(10 * time.Second)
			})
		})
	}
}
