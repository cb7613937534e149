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
//
// # Encoding
//
// Export every field that must arrive, because JSON drops unexported fields. If a struct holds data
// but exports no field, as "struct{ cents int }" does, the call fails and names the type. In a
// value of type "any", an integer too large for a "float64" arrives as a json.Number.
//
// # Children
//
// Fields may be added to or removed from a child's input; the child keeps the input from its first
// start. Only the children's IDs and inputs need to be deterministic.
//
// If a parent returns while a child is unfinished, the launcher waits for the child and then runs
// the parent again.
//
// In the launcher a child has the ID "PARENT:CHILD", such as "book:chapter-1". A child has the
// options of its own function, and its parent's headers, labels and role. Cancelling a parent
// cancels its children. The children of a tenant's call have further limits.
//
// A suspension uses no retry. "meros tasks" shows the attempt as TASK_KILLED, with the message
// "suspended".
//
// # Warm workers
//
// To give a worker an image, volumes, a network or a host name, copy Task.Executor, give the copy a
// new ID, and set them there. A warm call cannot have a lease, streams, input files, port mappings
// or private access. Its checks, rlimits and other options of a process are ignored with a warning.
// A call in its own process finds its Ports in PORT0, PORT1 and so on; a warm call does not learn
// them, and the launcher warns of that.
//
// A worker runs one GPU call at a time. An idle worker is ended when another task needs its GPUs.
//
// A worker reserves no resources itself, and its own CPU time and memory count against its calls'
// limits. An idle worker's memory is not accounted for.
//
// After a takeover, the launcher does not know which workers have a call with GPUs. A new call may
// then share GPUs with an older call.
//
// A worker survives a restart of its slave.
//
// With Concurrency, Resources may include only cpus and mem, and each call needs at least 0.001 of
// both. Calls with another Concurrency or other limits get another worker. A call's limit is its
// reservation multiplied by Concurrency.
//
// # Untyped functions
//
// slave.Funcs maps names to plain functions, which get offer.Task.Data as bytes and work with any
// scheduler. task.Funcs returns such a map, so you can add to it. A plain function can return a
// result of up to 62 KiB with FuncTask.SetResult. The result arrives in Data of the task's last
// status. Bytes passed to SetProgress arrive in a TASK_RUNNING status, once a second at most.
//
// # Local steps
//
// A step with Options.Local is still scheduled if another step is unfinished, or if it is the first
// step after a failed step or a wait that timed out. It is also scheduled if it is being retried,
// or if the workflow's last attempt failed or was lost.
//
// These options of a step cause it to be scheduled: LimitBy, At, Deadline, Heartbeat, or a Retry
// with Losses or Finished; another Worker, Concurrency, Secrets or Borrow than the workflow's; more
// Resources, Limits or Grace than the workflow has. If the workflow has a Timeout, a local step
// needs a Timeout too, which must fit into the remaining time together with its Grace.
//
// A workflow has no local steps if it is not warm, is a tenant's, or has a Heartbeat or
// Retry.Losses. Steps are scheduled while the launcher is short of memory or of room in its store,
// and while any name is paused; one more local step may run after the pause. An attempt begins no
// local step later than 2 s after its first.
//
// By default, a node that stops gives its calls 3 s, so a local step of under a second is not cut
// off. If its worker dies first, a local step runs again, and its checkpoint is lost.
//
// A local step has no task of its own, so Prepare and OnOutcome do not see it run. The commands
// that show the step and its logs use the task of its workflow.
//
// # Rounds
//
// A call recognizes repeats of the last 100 signals that earlier rounds have read. A signal without
// an ID counts as a repeat only until the round that read it ends.
//
// Two things delay the next round. If an unfinished job has one of the round's steps in After, the
// call is parked until that job ends. If a step's clean-up has failed, the call waits until an
// operator retries the clean-up or forgets the step.
//
// # Order in the queue
//
// The steps of older workflows go first. The order is approximate for workflows submitted within a
// second, or when hundreds wake at once.
package task
