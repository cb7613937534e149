package metrics

import (
	"runtime"
	"syscall"
)

// system lists what Mesos tells of the machine. Prometheus has an exporter of its own for that.
func system() []Figure {
	out := []Figure{{Mesos: "system/cpus_total", Value: float64(runtime.NumCPU())}}
	var s syscall.Sysinfo_t
	if syscall.Sysinfo(&s) != nil {
		return out
	}
	const one = 1 << 16 // of a load average
	unit := float64(s.Unit)
	return append(out,
		Figure{Mesos: "system/load_1min", Value: float64(s.Loads[0]) / one},
		Figure{Mesos: "system/load_5min", Value: float64(s.Loads[1]) / one},
		Figure{Mesos: "system/load_15min", Value: float64(s.Loads[2]) / one},
		Figure{Mesos: "system/mem_total_bytes", Value: float64(s.Totalram) * unit},
		Figure{Mesos: "system/mem_free_bytes", Value: float64(s.Freeram) * unit})
}
