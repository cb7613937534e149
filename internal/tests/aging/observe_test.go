//go:build integration

package aging

import (
	"encoding/json"
	"fmt"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/proto/wire"
	"github.com/meros-project/meros/internal/storage/snapshotfile"
	"github.com/meros-project/meros/offer/access/pki"
)

// An observation is what must not depend on a cluster's age.
type observation struct {
	outcomes    []string // of operatorCommands
	started     []string
	staleSeries []string
	costs       map[string]cost
}

// A cost has an amount for each of its parts.
type cost map[string]int

func (c cost) total() (sum int) {
	for _, amount := range c {
		sum += amount
	}
	return sum
}

var operatorCommands = []string{
	"status --check", "slaves", "frameworks", "roles", "quota", "members", "tasks", "queue", "services", "volumes",
	"apps", "jobs", "get prepare", "get prepare resident", "batch list --launcher queue", "batch schedules --launcher queue",
	"pool list", "secret list", "tenant list", "token list", "acl show",
}

func (c *cluster) observe() observation {
	// The masters' launcher starts with its first job, and each name of a job has its metrics.
	c.run("submit --wait -- job")
	c.liveJobs("both")
	for range maxVersions + 2 {
		c.run("apps restart resident")
	}
	time.Sleep(retention)
	c.takeStarted()
	o := observation{costs: map[string]cost{"bytes of the snapshot": c.snapshotSize()}}
	for _, line := range operatorCommands {
		out, err := c.try("", line)
		o.outcomes = append(o.outcomes, withoutNumbers(fmt.Sprintln(out, err)))
	}
	c.probe()
	o.started = c.takeStarted()

	calls := 0
	o.countWork("a call", 50, func() {
		calls++
		_, err := c.queue.Do(c.t.Context(), command(fmt.Sprint("call-", calls), "call"))
		assert.NoError(c.t, err)
	})
	var scrape string
	o.countWork("a scrape", 5, func() {
		time.Sleep(5 * time.Second) // or it would come from a cache
		scrape = c.get("/metrics")
	})
	o.staleSeries = regexp.MustCompile(`(?m)^.*(early|late)\d.*$`).FindAllString(scrape, 10)
	o.countWork("an idle minute", 1, func() { time.Sleep(time.Minute) })

	synctest.Wait()
	o.costs["goroutines"] = cost{"": runtime.NumGoroutine()}
	o.costs["heap of the master"] = heapOf(c.master.Master())
	o.costs["heap of the queue"] = heapOf(c.queue)
	for name, store := range c.master.stores.Range {
		o.costs[fmt.Sprint("heap of ", name)] = heapOf(store)
	}
	o.costs["heap of a worker"] = heapOf(c.permanent[0].Node)
	return o
}

// probe makes changes, which must all succeed.
func (c *cluster) probe() {
	w := c.join("probe", c.token("probe", "slave"), "")
	c.feed("{kind: prepare, name: probe, spec: {command: prepare probe}}", "apply -")
	time.Sleep(10 * time.Second)
	w.Leave()
	assert.NoError(c.t, w.stop())
	status, err := c.master.Master().CAStatus()
	require.NoError(c.t, err)
	i := slices.IndexFunc(status.Certificates, func(cert pki.Certificate) bool { return cert.Principal == "probe" })
	require.GreaterOrEqual(c.t, i, 0)
	c.script(status.Certificates[i].ID, `
		apps restart resident
		jobs run resident --wait
		submit --wait --count 2 -- gang
		drain birch --wait
		reactivate birch
		quota probe --guarantee cpus:12
		quota probe --guarantee none
		ca revoke NAME
		ca rotate
		ca renew`)
	c.retry("ca retire")
}

var numbered = regexp.MustCompile(`\S*\d\S*|\b[a-f]{6,}\b`)

// withoutNumbers removes IDs, times, and the layout and order that follow from them.
func withoutNumbers(text string) string {
	var lines []string
	for line := range strings.Lines(numbered.ReplaceAllString(text, "")) {
		lines = append(lines, strings.Join(strings.Fields(line), " "))
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// countWork counts the allocations of all nodes, which unlike time do not depend on the machine's load.
func (o observation) countWork(what string, times int, do func()) {
	var objects, sizes []int
	for range 3 { // the cheapest attempt has no periodic upkeep in it
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for range times {
			do()
		}
		runtime.ReadMemStats(&after)
		objects = append(objects, int(after.Mallocs-before.Mallocs)/times)
		sizes = append(sizes, int(after.TotalAlloc-before.TotalAlloc)/times)
	}
	o.costs["allocations for "+what] = cost{"": slices.Min(objects)}
	o.costs["allocated bytes for "+what] = cost{"": slices.Min(sizes)}
}

func (c *cluster) snapshotSize() cost {
	c.run("snapshot save " + c.path("observed.snapshot"))
	file, err := snapshotfile.Open(c.path("observed.snapshot"))
	require.NoError(c.t, err)
	defer file.Close()
	size := cost{}
	for record, err := range wire.ReadSnapshot(file.State()) {
		require.NoError(c.t, err)
		encoded, err := wire.AppendSnapshotRecord(nil, record)
		require.NoError(c.t, err)
		if part := partOf(record); history[part] == "" {
			size[part] += len(encoded)
		}
	}
	return size
}

var keyPrefix = regexp.MustCompile(`^([a-z]+/){1,2}|^.*`)

func partOf(record registry.Record) string {
	switch r := record.(type) {
	case *registry.Item:
		var h ca.Holder
		if r.Kind == "holder" && json.Unmarshal(r.Value, &h) == nil && h.Lifetime == 24*time.Hour {
			return "holder of a pool's machine"
		}
		return "item " + r.Kind
	case *registry.EntryRecord:
		return "store " + keyPrefix.FindString(r.Entry.Key)
	}
	return fmt.Sprintf("%T", record)
}
