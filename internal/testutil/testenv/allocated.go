package testenv

import "runtime"

// AllocatedMiB returns how much the process allocates while f runs, garbage included. The calling
// test must not be parallel.
func AllocatedMiB(f func()) int {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return int((after.TotalAlloc - before.TotalAlloc) >> 20)
}
