// Package controllercore makes the decisions of package controller. It knows specs and statuses only as JSON,
// and calls the kind's functions, which are pure, through its Config.
//
// Each object has at most one commit in flight. A request or a pass changes the object only once its
// commit has succeeded, so a refused commit leaves nothing to undo. The launcher's outcomes are facts:
// they change the object at once, and are stored before its next pass.
//
// # Terms
//
// The glossary in docs/concepts.md has the terms that users know. These are the core's own:
//
//   - object (custom resource): a named spec and status, with its tasks.
//   - generation: a number that rises with each new spec. It is zero unless the object is stored.
//   - pass (reconciliation): one call of Reconcile for one object. Its edits are stored together.
//   - key: the name by which passes know one of an object's tasks.
//   - task: the task or the group of one key.
//   - member: the place and status of the last attempt of a task, or of one task of a group.
//   - template: a task or a group without IDs. Equal ones are shared.
//   - set, copy: the tasks of one call of Pass.Replicas; one of them (a replica).
//   - outcome: the launcher's report of an event in a task's life, such as its start or end.
//   - input, inbox: a value or an event that is sent to an object; the events that wait for a pass.
//   - owner, editor, sender: who owns an object; who else last wrote its spec; who has sent it input.
//   - frozen: an object that gets no passes, because its record is damaged, too new or not valid.
//   - blocked: a callback that does not return. A mark keeps other instances from repeating its pass.
//   - shortage: a set of tasks with fewer ready than its minimum.
//   - departed: a slave that is not expected back, so that the records of its tasks may be dropped.
//   - idle: a key of which only the volumes are left. A wipe destroys them.
//   - survey: the comparison of the records with the volumes that exist.
//   - orphan: volumes with an object's name, but without a record.
//   - rival: an orphan that was made for a key later than the volumes that its record names.
//   - stray: a task without a record whose key has volumes. It may have the only current data.
//   - hold: keeps a task off its volumes while a client copies them.
//
// # Files
//
//   - core.go: Step; which of an object's jobs comes next.
//   - request.go: when an apply or a delete is refused, and who owns an object.
//   - metadata.go: identity and labels, which are stored beside the record.
//   - input.go: values and events; whose rights they bring along.
//   - blocked.go: which passes are skipped after a callback has blocked.
//   - pass.go: when a pass runs, its rate and its backoff; the steps of a deletion.
//   - edit.go: how a pass's edits are checked, stored and carried out.
//   - partial_pass.go: which edits of a pass that is too large go first.
//   - template.go: the task that the launcher gets: its ID, set, budget and retries.
//   - task.go: applying outcomes; when a task is ready, and when its record is dropped.
//   - uptime.go: for how long a task has been ready, or has not.
//   - liveness.go: which copies an update may not count on, because their slaves are silent.
//   - budget.go: the disruption budgets of an object and of its sets of replicas.
//   - shortage.go: when too few ready tasks are a problem.
//   - departure.go: when the tasks of departed slaves are forgotten.
//   - expiry.go: when an object is deleted at the request of its passes.
//   - slave_index.go: which tasks a drain concerns.
//   - volume_survey.go: when a task gets new volumes, adopts orphaned ones, or waits.
//   - volume_rival.go: what follows when a key has later volumes than its record names.
//   - volume_await.go: keeping a task off new volumes until they have their data.
//   - volume_loss.go: remembering a restart on empty volumes until it is acknowledged.
//   - volume_hold.go: keeping a task off its volumes during a save or a restore.
//   - usage.go: the limits on objects, tasks and bytes, and each owner's share.
//   - store.go: the stored format; loading; which objects are frozen.
//   - watch.go: the changes since a cursor.
//   - list.go: the pages of selected objects.
//   - problems.go: what counts as a crash loop or a stuck deletion; the metrics.
//   - view.go: objects as passes and clients see them.
//   - event.go: the events and effects.
package controllercore
