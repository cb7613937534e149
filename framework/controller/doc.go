// Package controller makes a framework out of a type and one function.
//
// A [Kind] says what an object looks like, and its Reconcile function says which tasks should exist
// for it. The package stores the objects in the masters' log, places, restarts and adopts the tasks,
// and serves a REST API, which the meros command and the console use.
//
//	type Spec struct{ Command string }
//
//	kind := controller.Kind[Spec, struct{}]{Name: "daemon",
//		Reconcile: func(o *controller.Object[Spec, struct{}], p *controller.Pass) error {
//			revision := controller.Revision(o.Spec)
//			if t, ok := p.Task("main"); ok && t.Revision != revision {
//				p.Stop("main")
//			}
//			p.Start("main", revision, launcher.Task{Task: offer.Task{Endless: true,
//				Resources: resource.Must("cpus:0.1;mem:32"),
//				Command:   &offer.Command{Shell: true, Value: o.Spec.Command}}})
//			return nil
//		}}
//	daemons, err := controller.New(kind, controller.Config{})
//	err = node.Register(kind.Name, daemons.Serve)
//	_, err = daemons.Apply(ctx, "clock", Spec{Command: "while sleep 1; do date; done"})
//
// One call of Reconcile is a [Pass], and is a transaction. It sees all that the pass before has done.
// Its edits and its status are stored together, and launches and kills follow the commit.
//
// For a service, [Pass.Replicas] starts and stops the tasks, with rolling updates.
//
// A pass does no I/O. Measurements reach it as a [Value] and requests as an [Event], from clients or
// from Kind.Lead.
//
// docs/controllers.md is the guide, and docs/reference/controller-rules.md has limits and rare cases.
// The rules below add to them, and to the comments of the types.
//
// # Specs
//
// The letter case of fields does not matter, and 3.0 is a whole number. A time.Duration may be
// written "30s"; a bare number is nanoseconds. A definition for meros apply may be the output of
// meros get --json. If it has a generation or a uid, the object must have the same. A count such as
// "3 of 4 ready" leaves out the tasks that have succeeded.
//
// A Go client can apply specs only if it has the leader's Kind.Version. Passes and ApplyIf keep
// stored fields that this build does not know, except inside types with their own JSON methods. A
// PUT with a generation keeps those that it repeats. Apply and other PUTs drop them from the spec.
//
// The client repeats a change whose answer is lost in a failover. It takes effect once, unless the
// object was removed or changed eight times meanwhile. Objects and tasks are kept however long no
// instance runs, unless Config.Framework.FailoverTimeout is set.
//
// # Tasks
//
// A task's ID is KIND~NAME~KEY~SERIAL, and its Name defaults to NAME.KEY. A Set that the task names
// spans the objects of one owner. Pass.Start refuses the fields After, Start, Limit, Array, Headers,
// Heartbeat, Home, Attempts and Discovery.AwaitReady. A result above 1 KiB that would exceed the
// owner's store_mib is dropped, and the task's message says so.
//
// # Routes for volumes
//
// POST /v1/objects/NAME/adopt/ID gives one of the object's orphans to the waiting task of its key.
//
// POST /v1/objects/NAME/acknowledge clears the problem volume-lost.
//
// POST /v1/objects/NAME/hold/ID, with a "token", keeps the task off those volumes for 30 s. Repeat
// it to extend the hold, and add "release" to end it. The answer has "stopped" once the task has
// left the volumes, and "filled" lists the numbers of the volumes that have their data.
//
// # Further limits
//
//   - A kind may not be named marathon or chronos.
//   - A spec has up to 100 levels and 65,536 entries of lists.
//   - A task or a gang has up to 1 MiB of JSON, and 1 MiB of results.
//   - An object gets 20 passes at once, and then 10 a second.
//   - Running tasks follow a changed minimum in up to 10,000 objects and named sets of replicas.
//   - Wiped volumes are destroyed if their slave answers within 90 days.
//   - An instance serves 256 requests and 256 watches at once. A request has 1 MiB and 20 s.
//
// # Rarer cases
//
// Each Set of a value is a write to the masters' log. Concurrent writes share a flush, so use
// several goroutines for hundreds of objects. A value wakes no watch, unless its pass changes the
// status or a task.
//
// While a pass is blocked, tasks are still restarted, and reads and forced deletions still work. A
// result that arrives late is discarded, and the pass is tried again. If Validate blocks, its spec
// is refused.
//
// A function that a controller starts may sleep up to 1,000 times, and keeps its checkpoint. It
// cannot use children, signals or clean-ups.
//
// An older build with the same Version may replace a task whose revision depends on a field that
// the build does not know.
//
// # The REST API
//
// GET /v1/objects returns the "objects" that the caller may view, without their tasks. The
// parameters label=KEY=VALUE, prefix and owner select among them. GET /v1/objects/NAME returns the
// object with its "values", its waiting "events" and its first 1,000 "tasks". With watch=true,
// either route returns JSON lines with an "object" and the "type" changed or deleted. One line of
// the type synced follows the existing objects.
//
// PUT /v1/objects/NAME takes "spec", and optionally "labels" and the expected "generation" or
// "uid". It answers with the "result" (created, changed or unchanged), the "object" and the
// "previous" spec. With dry_run=true, nothing is stored and no pass runs. With await_data=true, a
// new object starts no task on empty volumes. An object that is being deleted accepts a spec only
// while Finalize fails, and only with its "generation" and "deleting": true.
//
// DELETE /v1/objects/NAME takes wipe=true and force=true, and answers 202 with the object. With
// dry_run=true, it answers 200 and changes nothing.
//
// An object has the fields of Object in lower case, with Observed as observed_generation. An error
// has "error" and "reason".
//
// # Metrics
//
// Each metric begins with controller_, and only the leading instance has values other than zero.
// "leading" is 1 there. "objects" counts all objects; objects_failing, objects_deleting and
// objects_queued count those that have an error, are being deleted, or wait for a pass. "tasks"
// counts the tasks with a record, and tasks_ready the ready tasks. passes_total,
// passes_failed_total and commits_total count from the start of the instance's leadership.
package controller
