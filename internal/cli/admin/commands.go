package admin

import "github.com/spf13/cobra"

// Commands returns the commands of this package.
func Commands() []*cobra.Command {
	return append(newOperations(), newACLCommand(), newTenant(), newSecret(), newInit(), newLogin(),
		newToken(), newCA(), newContext(), newReplay(), newUsage(), newPool(), newUI())
}
