// Package launcher runs tasks on a Meros cluster for you: submit them, and it finds each a slave,
// launches it, retries it and reports how it ended.
//
// # With a store: Enqueue, Wait and Cancel
//
// With Config.Store the launcher is durable. It stores tasks and results, adopts running tasks after
// a restart or a takeover, and never runs a finished task again:
//
//	l, err := launcher.New(launcher.Config{Store: store.InCluster()})
//	go l.Run(ctx, framework.Config{Name: "jobs", StandBy: true, Masters: masters}) // on every node
//	err = l.Enqueue(ctx, task) // on any node; returns when the task is stored
//	result, err := l.Wait(ctx, string(task.Task.ID))
//
// Submit with [Launcher.Enqueue], and stop with [Launcher.Cancel].
// [Launcher.Do] is Enqueue and Wait in one. [Launcher.Call] also submits groups, and [Launcher.Send]
// is Call for handlers, which must not block. [Launcher.CancelAll] cancels by a filter.
//
// Submitting is idempotent by ID, and Task.After makes tasks depend on each other. Tasks can also have
// a start time, a limit by key or a range of indexes; see docs/launcher.md. [Launcher.List],
// [Launcher.Retry] and their neighbours show and repair the queue, and [Launcher.Handler] does so over
// HTTP.
//
// # Without a store: Submit and Kill
//
// The queue is then in memory, and results go to Config.OnOutcomes:
//
//	l, err := launcher.New(launcher.Config{OnOutcomes: record})
//	err = l.Submit(launcher.Task{
//		Task:        offer.Task{ID: "web-1", Resources: resource.Must("cpus:1;mem:256"), Command: serve},
//		Set:         "web",
//		Ports:       1,
//		Constraints: []launcher.Constraint{{Field: "rack", Op: launcher.GroupBy}},
//	})
//	err = l.Run(ctx, framework.Config{Name: "web", Masters: masters})
//
// Submit with [Launcher.Submit], or [Launcher.SubmitGroup] for a group. Stop with [Launcher.Kill].
// A program that keeps its own state restores it in Config.Load.
//
// A [Launcher] is a framework.Scheduler, so in both modes it also runs in the simulated cluster of
// package framework/frameworktest.
//
// docs/launcher.md is the manual: placement, retries, and the guarantees of both modes.
// docs/sharing.md describes how the launcher's tasks share the cluster.
//
// # Repeats and retries
//
// If you resubmit a job with another Start or other Headers, the job keeps its original values.
//
// An array that was cancelled before it had created all its members can be retried only as a whole.
// An array stops early if its failed members fill half of KeepBytes.
//
// The memory that Retry.MaxMemory has added to a job survives a takeover and Launcher.Retry, but
// each member of an array starts at the first size. A tenant's job is refused if it could grow
// beyond what the tenant may request.
//
// After a takeover, the new leader avoids no slave, and does not know where a task has failed.
//
// # Texts in a task
//
// Strings in a task must be UTF-8; put other bytes into Task.Task.Data. A short text, such as a
// name or a user, has at most 4,096 bytes; commands, arguments, values and data may be longer. A
// task's name and labels may have 32 KiB together.
//
// # Requests from a running job
//
// POST /v1/own lets a running sbatch job view, signal or requeue itself. It takes "token",
// "attempt", "action" and "signal", and needs no other credentials.
package launcher
