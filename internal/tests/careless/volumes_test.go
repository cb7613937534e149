//go:build integration

package careless

import (
	"bytes"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/dial"
	"github.com/meros-project/meros/internal/testutil/volumecluster"
	"github.com/meros-project/meros/master/volumes"
)

// A hold that outlived an exited goroutine would make the next call fail.
func playVolumes(h *host) {
	cluster := volumecluster.New(h.T)
	dial.Substitute = cluster.Dial
	h.Cleanup(func() { dial.Substitute = nil })
	cluster.Start()
	cluster.StartApp("/db", "old")
	id := func() string { return cluster.Await("/db", volumes.InUse)[0].ID }

	c := h.call(volumes.New, cluster.Masters, volumes.Config{Marathon: volumecluster.Marathon}).(*volumes.Client)
	h.onReentry(func() { h.callInside(c.List) })
	o := volumes.Options{
		Stop:    true,
		Confirm: func(step volumes.Step) error { return h.done("volumes.Options.Confirm", step) },
		Progress: func(p volumes.Progress) {
			if p.Phase == volumes.Copying { // during the hold
				h.at("volumes.Options.Progress")
			}
		},
	}

	first := id()
	h.aside(func() { h.callInside(c.Restore, first, cluster.Pack("new"), o) })
	var saved bytes.Buffer
	h.call(c.Save, first, &saved, o)
	require.Equal(h, "new", cluster.Unpack(&saved))

	h.call(c.List)
	h.call(c.Recover, first, cluster.Inventory().Trash[0].ID, o)
	h.call(c.Move, id(), volumecluster.Birch, o)
	require.NotEqual(h, first, id())
	h.call(c.Delete, id(), o)
	require.Empty(h, cluster.Contents()[id()])
}
