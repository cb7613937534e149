package task_test

import (
	"fmt"

	"github.com/meros-project/meros/framework/task"
)

// What one call of a function may use.
func Example_limits() {
	fmt.Println("bytes of an input or a result, with a file store:", task.MaxStored)
	fmt.Println("bytes of headers:", task.MaxHeaders)
	fmt.Println("bytes of a checkpoint:", task.MaxCheckpoint)
	fmt.Println("depth of children:", task.MaxDepth)
	fmt.Println("bytes of results that an attempt reads from the launcher:", task.MaxChildResults)
	fmt.Println("IDs of waits:", task.MaxWaits)
	fmt.Println("children of one WaitAny:", task.MaxWaitAny)
	fmt.Println("delay of RetryAfter:", task.MaxRetryAfter)
	fmt.Println("default life of an idle worker:", task.DefaultIdleTimeout)
	// Output:
	// bytes of an input or a result, with a file store: 67108864
	// bytes of headers: 4096
	// bytes of a checkpoint: 8192
	// depth of children: 8
	// bytes of results that an attempt reads from the launcher: 16777216
	// IDs of waits: 1000
	// children of one WaitAny: 500
	// delay of RetryAfter: 8760h0m0s
	// default life of an idle worker: 1m0s
}
