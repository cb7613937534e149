package sched

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Jobs and gangs of 60 roles wait for 18 full racks, while short jobs come and go on the other 82.
// The time includes the simulator's; a CPU profile tells the planner's part.
// A run takes 8 to 16 s of processor time.
func BenchmarkFullRacks(b *testing.B) {
	const racks, full, slavesPerRack, roles = 100, 18, 20, 60
	d := newDay()
	for i := range racks {
		rack := fmt.Sprint("r", i)
		if i < full {
			d.fill(slavesPerRack, cpus(dayCPUs), rack, "old")
		} else {
			d.addSlaves(slavesPerRack, cpus(dayCPUs), rack)
		}
	}
	for i := range 3 * roles {
		d.add(dayJob{role: fmt.Sprint("team", i%roles), at: later, rack: fmt.Sprint("r", i%full),
			size: cpus(1 << (i % 4)), count: 4, gang: i%5 == 0})
	}
	for at := later; at < d.length; at += time.Second {
		d.add(dayJob{role: "short", at: at, size: cpus(1), runs: 5 * time.Second})
	}

	for b.Loop() {
		r, err := playDay(b.Context(), d, nil, nil)
		require.NoError(b, err)
		require.Empty(b, r.Broken)
	}
}
