package work

import "github.com/spf13/cobra"

// Commands returns the constructors of this package's commands, by name.
func Commands() map[string]func() *cobra.Command {
	return map[string]func() *cobra.Command{
		"run": newRun, "exec": newExec, "attach": newAttach, "kill": newKill, "apply": newApply, "get": newGet,
		"set": newSet, "send": newSend,
		"delete": newDelete, "apps": newApps, "volumes": newVolumes, "jobs": newJobs, "submit": newSubmit,
		"fetch": newFetch, "status": newStatus, "tasks": newTasks, "logs": newLogs, "explain": newExplain,
		"queue": newQueue, "services": newServices, "frameworks": newFrameworks, "slaves": newSlaves,
		"roles": newRoles, "events": newEvents, "top": newTop,
		"batch": func() *cobra.Command {
			batch := newBatch()
			batch.AddCommand(newBatchSend(), newBatchHistory())
			return batch
		},
	}
}
