package jobclient

import (
	"slices"
	"strings"
)

const (
	// ThreadsVariable tells OpenMP, BLAS and nproc how many cpus to use.
	ThreadsVariable = "OMP_NUM_THREADS"
	// ThreadsMark has the value that Meros gave ThreadsVariable. Any other value is the user's.
	ThreadsMark = "_MEROS_THREADS"
)

// WithoutDefaultThreads returns an environment without the number of threads that Meros chose for
// this process, which would be wrong for a step or a job of another size.
func WithoutDefaultThreads(environ []string) []string {
	for _, mark := range environ {
		if ours, isMark := strings.CutPrefix(mark, ThreadsMark+"="); isMark {
			isOurs := func(entry string) bool { return entry == mark || entry == ThreadsVariable+"="+ours }
			return slices.DeleteFunc(slices.Clone(environ), isOurs)
		}
	}
	return environ
}
