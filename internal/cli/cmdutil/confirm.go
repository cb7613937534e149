package cmdutil

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"
)

func AddYes(cmd *cobra.Command) {
	cmd.Flags().BoolP("yes", "y", false, "do not ask for confirmation; without a terminal there is none anyway")
}

// AddConfirmationFlags adds --dry-run and --yes to a command that destroys something.
func AddConfirmationFlags(cmd *cobra.Command) {
	cmd.Flags().Bool("dry-run", false, "say what would be destroyed, and change nothing")
	AddYes(cmd)
}

func IsDryRun(cmd *cobra.Command) bool {
	dryRun, _ := cmd.Flags().GetBool("dry-run")
	return dryRun
}

// PrintDryRun prints what the prompt would say.
func PrintDryRun(cmd *cobra.Command, what string) error {
	return PrintResult(cmd, map[string]any{"dry_run": true, "message": what}, "%s (dry run: nothing was changed)", what)
}

// Confirm asks for confirmation at a terminal, unless --yes is set.
func Confirm(cmd *cobra.Command, what string) error {
	if yes, _ := cmd.Flags().GetBool("yes"); yes || !AtTerminal(cmd) {
		return nil
	}
	return ask(cmd, what)
}

// AskIfPossible is Confirm for a caller that needs to know whether anybody has confirmed: without a
// terminal and without --yes, nobody has.
func AskIfPossible(cmd *cobra.Command, what string) (confirmed bool, err error) {
	yes, _ := cmd.Flags().GetBool("yes")
	if err := Confirm(cmd, what); err != nil {
		return false, err
	}
	return yes || AtTerminal(cmd), nil
}

// ConfirmDeletion is Confirm for deleting id, which the user called typed. An abbreviation needs an
// answer at a terminal, even with --yes: once its first match is gone, it stands for another.
func ConfirmDeletion(cmd *cobra.Command, typed, id, what string) error {
	switch {
	case typed == id || "/"+typed == id:
		return Confirm(cmd, what)
	case AtTerminal(cmd):
		return ask(cmd, what)
	}
	return Usagef("%s: %.200q only abbreviates %s: without a terminal, give the whole ID", cmd.Name(), typed, id)
}

// AtTerminal reports whether a question could be answered.
func AtTerminal(cmd *cobra.Command) bool {
	in, _ := cmd.InOrStdin().(*os.File)
	return in != nil && term.IsTerminal(int(in.Fd()))
}

func ask(cmd *cobra.Command, what string) error {
	fmt.Fprintf(cmd.ErrOrStderr(), "%s. Go on? [y/N] ", EscapeControls(what))
	answer := make(chan string, 1)
	go func() {
		line, _ := bufio.NewReader(cmd.InOrStdin()).ReadString('\n')
		answer <- strings.ToLower(strings.TrimSpace(line))
	}()
	select {
	case <-cmd.Context().Done():
		return Interrupted(cmd.Context())
	case a := <-answer:
		if a != "y" && a != "yes" {
			return errors.New("nothing was changed")
		}
	}
	return nil
}
