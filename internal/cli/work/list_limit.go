package work

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/cli/cmdutil"
)

// printsToTerminal reports whether a person reads the output, and so sees the notices beside it.
func printsToTerminal(cmd *cobra.Command) bool {
	file, isFile := cmd.OutOrStdout().(*os.File)
	return isFile && !isNoTerminal(file)
}

// needsWholeList reports whether a program reads a list that no --limit has shortened.
func needsWholeList(cmd *cobra.Command) bool {
	return !printsToTerminal(cmd) && !cmd.Flags().Changed("limit")
}

// listLimit returns how many rows to ask for: limit, or most if the whole list is needed.
func listLimit(cmd *cobra.Command, limit, most int) int {
	if needsWholeList(cmd) {
		return most
	}
	return limit
}

// reportOmission says what a list lacks. That is an error if the whole list is needed.
func reportOmission(cmd *cobra.Command, format string, args ...any) error {
	if needsWholeList(cmd) {
		return fmt.Errorf(format, args...)
	}
	cmdutil.PrintNotice(cmd.ErrOrStderr(), format, args...)
	return nil
}
