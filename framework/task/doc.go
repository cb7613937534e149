// Package task runs typed Go functions on a Meros cluster and returns their results.
//
//	var resize = task.Func("resize", func(ctx context.Context, in Image) (Thumbnail, error) { ... })
//
//	func main() {
//		slave.Supervise(task.Funcs(resize)) // first in main, in the program that the slaves run
//		...
//		thumb, err := resize.Call(ctx, jobs, "image-17", img) // jobs is a *launcher.Launcher
//	}
//
// A call is an ordinary task of a durable launcher. It is stored before it runs, its ID makes it
// idempotent, and its result survives a failover. Input and result travel as JSON, limited to
// [MaxInput] and [MaxResult] bytes. A call that fails returns an [*Error] with the function's error
// text and, after a panic, its stack.
//
// By default each call runs in a process of its own. With [Options.Warm], calls run as goroutines of
// a worker: one long-lived, isolated process for each framework and slave.
//
// A function can start children ([Function.Start]), report [Progress], save a checkpoint
// ([SaveCheckpoint]), share a value within its process ([Setup]) and steer its retries ([Permanent],
// [RetryAfter]). [Function.RunInline] runs it in a test.
//
// A [Workflow] is a function with steps, waits and clean-ups that a bad deploy cannot fail. With
// [Continue] it can go on for ever.
//
// See docs/functions.md and docs/workflows.md.
package task
