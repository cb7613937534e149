package main

import "github.com/spf13/cobra"

func newPKICommands() []*cobra.Command {
	return []*cobra.Command{newInit(), newLogin(), newToken(), newCA()}
}
