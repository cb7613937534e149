package frameworkcore

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/base/describe"
)

// Describe prints the state as sorted, aligned tables, for scenarios and for operators.
func (c *Core) Describe() string {
	var b strings.Builder
	link := "disconnected"
	switch {
	case c.ended:
		link = "ended"
	case c.subscribed:
		link = fmt.Sprintf("subscribed conn=%d", c.conn)
	case c.standingBy:
		link = fmt.Sprintf("standing by conn=%d", c.conn)
	case c.connected:
		link = fmt.Sprintf("subscribing conn=%d attempts=%d", c.conn, c.attempts)
	}
	fmt.Fprintf(&b, "framework %s cluster=%s reign=%d %s\n", describe.Dash(string(c.framework.ID)), describe.Dash(string(c.cluster)), c.epoch, link)
	if c.teardown.requested && !c.ended {
		b.WriteString("teardown under way\n")
	}
	if len(c.suppress.roles) > 0 {
		fmt.Fprintf(&b, "suppressed %s\n", strings.Join(c.suppress.roles, ","))
	}
	held := ""
	if c.deliveries.heldCount > 0 {
		held = fmt.Sprintf(" held=%d", c.deliveries.heldCount)
	}
	fmt.Fprintf(&b, "deliveries outstanding=%d queued=%d%s  calls waiting=%d  reconciling=%d\n", c.deliveries.open, c.deliveries.queue.len(), held,
		len(c.calls), len(c.reconcile.waiting))
	if n := c.store.queue.len(); n > 0 {
		fmt.Fprintf(&b, "store calls waiting=%d call=%d\n", n, c.store.seq)
	}
	var rows [][]string
	for _, id := range slices.Sorted(maps.Keys(c.offers)) {
		rows = append(rows, []string{string(id), string(c.offers[id].slave)})
	}
	describe.Table(&b, []string{"offer", "slave"}, rows)
	rows = nil
	for _, d := range c.sortedDemands() {
		rows = append(rows, []string{string(d.ID), fmt.Sprint(d.Count()), c.now.Sub(d.since).String()})
	}
	describe.Table(&b, []string{"demand", "units", "age"}, rows)
	rows = nil
	for _, id := range slices.Sorted(maps.Keys(c.tasks)) {
		t := c.tasks[id]
		note := ""
		if t.kill != nil {
			note = "kill"
		}
		rows = append(rows, []string{string(id), describe.Dash(string(t.slave)), t.state.String(), note})
	}
	describe.Table(&b, []string{"task", "slave", "state", ""}, rows)
	return b.String()
}
