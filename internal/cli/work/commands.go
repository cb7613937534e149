package work

import "github.com/spf13/cobra"

// Commands returns the commands of this package.
func Commands() []*cobra.Command {
	batch := newBatch()
	batch.AddCommand(newBatchSend())
	return []*cobra.Command{newRun(), newExec(), newAttach(), newKill(),
		newApply(), newGet(), newDelete(), newApps(), newVolumes(), newJobs(), newSubmit(), newFetch(), batch,
		newStatus(), newTasks(), newLogs(), newExplain(), newQueue(), newServices(),
		newFrameworks(), newSlaves(), newRoles(), newEvents()}
}
