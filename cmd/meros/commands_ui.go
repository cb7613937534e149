package main

import "github.com/spf13/cobra"

func newUICommands() []*cobra.Command { return nil }
