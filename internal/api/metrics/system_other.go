//go:build !linux

package metrics

import "runtime"

func system() []Figure {
	return []Figure{{Mesos: "system/cpus_total", Value: float64(runtime.NumCPU())}}
}
