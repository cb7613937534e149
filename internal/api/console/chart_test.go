package console

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBarChartOf(t *testing.T) {
	c := barChartOf("CPU hours", []bar{{Name: "a", value: 1e-5}, {Name: "b", index: 1}, {Name: "c", index: 4, value: 2000}, {Name: "d", index: 9, value: 500}}, 10)
	require.Equal(t, []bar{
		{"a", 0, 1e-5, "<0.001", 10, 99, 80, 1},
		{"c", 4, 2000, "2,000", 410, 0, 80, 100},
		{"d", 9, 500, "500", 910, 75, 80, 25},
	}, c.Bars)
	require.Equal(t, "2,500", c.Total)
	require.Equal(t, "c", c.Peak.Name)
}

func TestUsageCharts_LeaveOutPageCache(t *testing.T) {
	charts := usageCharts([]reading{{Memory: 40 << 20, Reclaimable: 30 << 20, RSS: 8 << 20, MemoryLimit: 64 << 20}}, nil)
	require.Equal(t, "10 MiB of 64 MiB", charts[1].Now)
}
