//go:build integration

package streams

import (
	"os"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	usualBytes = 3 << 20
	// fewBytes is too little to disconnect a watcher, however busy the machine is.
	fewBytes = 600 << 10
	// lateness is how long a late reader waits, unless the task has printed everything before.
	lateness = 3 * time.Second
)

// A condition is what the cells of one column meet.
type condition struct {
	name  string
	setUp setUp
	skips traits // ways with one of these cannot meet it
	bytes int    // 0 for usualBytes or fewBytes

	late, slow bool // the receiver
	rotates    bool // the stream is longer than the slave keeps
	binary     bool
	localFails bool // the client's own input or output

	// begin is called in the middle of every stream. Tasks then print a third of it, and end is called.
	begin, end func(*cluster)
}

var restart = condition{name: "restart", begin: func(c *cluster) { c.slave.Kill() }, end: (*cluster).startSlave}

var conditions = []condition{
	{name: "leader", setUp: setUp{threeMasters: true}, begin: (*cluster).killLeader, end: (*cluster).awaitSlave},
	{name: "rotation", late: true, rotates: true, bytes: 32 << 20},
	{name: "late", late: true, bytes: 16 << 20},
	{name: "slow", slow: true, bytes: 12 << 20},
	{name: "binary", binary: true},
	{name: "quick", bytes: 200 << 10, skips: sendsInput | watches},
	restart,
	{name: "cut", setUp: setUp{proxied: true},
		begin: func(c *cluster) { c.proxy.setCut(true) }, end: func(c *cluster) { c.proxy.setCut(false) }},
	{name: "local", localFails: true, skips: onTerminal | speaksMesos},
	{name: "disk", setUp: setUp{smallDisk: true},
		begin: (*cluster).fillDisk, end: func(c *cluster) { require.NoError(c.t, os.Remove(c.Path("disk/filler"))) }},
	{name: "tunnel", setUp: setUp{tunnelled: true}, skips: speaksMesos},
	{name: "namespace", setUp: setUp{isolators: "namespace"}},
}

// bytesFor returns the length of a way's stream.
func (c *condition) bytesFor(w *way) int {
	switch {
	case c.rotates && w.has(keepsMuch):
		return 128 << 20
	case c.bytes > 0:
		return c.bytes
	case w.has(watches):
		return fewBytes
	}
	return usualBytes
}
