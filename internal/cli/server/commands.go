package server

import "github.com/spf13/cobra"

// Commands returns the commands of this package.
func Commands() []*cobra.Command {
	return []*cobra.Command{newDev(), newMaster(), newSlave(), newChronos(), newMarathon(),
		newMembers(), newSnapshot(), newRecoverQuorum(), newVerify(), newDoctor()}
}
