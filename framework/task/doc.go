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
// # Children
//
// Only the IDs and inputs of a function's children need to be deterministic. A child has the
// options of its own function, and its parent's headers, labels and role. If a parent returns while
// a child is unfinished, the launcher waits for the child and then runs the parent again.
//
// A suspension uses no retry. "meros tasks" shows the attempt as TASK_KILLED, with the message
// "suspended".
//
// The steps of older workflows go first. The order is approximate for workflows submitted within a
// second, or when hundreds wake at once.
//
// A call recognizes repeats of at least the last 10,000 signals that earlier rounds have read.
//
// If an unfinished job has one of a round's steps in After, the workflow is parked before its next
// round until that job ends.
//
// # Known answers
//
// A [Workflow] is not suspended for a signal that came, or a child that ended, before its attempt
// began. Children that it has started meanwhile are submitted when it is next suspended. A wait takes
// an attempt of its own in these cases:
//
//   - It is the first of its round, and the call has a version or no signal.
//   - The function has added a deadline to its context.
//   - The attempt has called Cancel, or has 16 KiB of such answers, which are some hundreds.
//   - The call was parked, a retry is restarting its steps, or a retry or a skip has interrupted a wait.
//
// A local step that follows such a wait begins in the next attempt, once the answer is stored.
//
// # Warm workers
//
// To give a worker an image, volumes, a network or a host name, copy Task.Executor, give the copy a
// new ID, and set them there.
//
// A worker survives a restart of its slave. It reserves no resources itself: its CPU time and
// memory count against its calls' limits, and an idle worker's memory is not accounted for.
//
// A worker runs one GPU call at a time. After a takeover, the launcher does not know which workers
// have a call with GPUs. A new call may then share GPUs with an older call.
//
// With Concurrency, Resources may include only cpus and mem, and each call needs at least 0.001 of
// both.
//
// # Local steps
//
// A step with Options.Local is scheduled like any other step in these cases:
//
//   - Another step is unfinished, or the step follows a failed step or a wait that timed out.
//   - The step is being retried, or the workflow's last attempt failed or was lost.
//   - The step has LimitBy, At, Deadline, Heartbeat, or a Retry with Losses or Finished.
//   - The workflow has added a deadline to the step's context.
//   - Its Worker, Concurrency, Secrets or Borrow differs from the workflow's.
//   - It has more Resources, Limits or Grace than the workflow.
//   - The workflow has a Timeout, and the step has none that fits into the remaining time together
//     with its Grace.
//   - The workflow is not warm, is a tenant's, or has a Heartbeat or Retry.Losses.
//   - The launcher is short of memory or of room in its store.
//   - Any name is paused. One more local step may run after the pause.
//   - The attempt began its first local step over 2 s ago.
//
// A local step has no task of its own, so Prepare and OnOutcome do not see it run.
package task
