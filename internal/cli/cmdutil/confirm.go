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

// Confirm asks for confirmation at a terminal, unless --yes is set.
func Confirm(cmd *cobra.Command, what string) error {
	in, _ := cmd.InOrStdin().(*os.File)
	if yes, _ := cmd.Flags().GetBool("yes"); yes || in == nil || !term.IsTerminal(int(in.Fd())) {
		return nil
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "%s. Go on? [y/N] ", EscapeControls(what))
	answer := make(chan string, 1)
	go func() {
		line, _ := bufio.NewReader(in).ReadString('\n')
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
