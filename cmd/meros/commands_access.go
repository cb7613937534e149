package main

import "github.com/spf13/cobra"

func newAccessCommands() []*cobra.Command {
	return []*cobra.Command{newACLCommand(), newTenant(), newSecret()}
}
