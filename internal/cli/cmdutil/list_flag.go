package cmdutil

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// A linesValue is a list whose text may have several lines, as from "$(cat FILE)". pflag reads one
// record of CSV, and drops the rest.
type linesValue struct {
	pflag.Value
	pflag.SliceValue
	hasComments bool
}

func (v linesValue) Set(text string) error {
	if !strings.ContainsAny(text, "\r\n") {
		return v.Value.Set(text)
	}
	if err := v.Value.Set(""); err != nil { // replaces the default, even if all lines are blank
		return err
	}
	for line := range strings.Lines(strings.ReplaceAll(text, "\r", "\n")) {
		line = strings.TrimSuffix(strings.TrimSpace(line), ",")
		if v.hasComments && strings.HasPrefix(line, "#") {
			continue
		}
		if err := v.Value.Set(line); err != nil {
			return err
		}
	}
	return nil
}

// AcceptLines makes a line break separate values as a comma does, in the flags of cmd and its subcommands.
func AcceptLines(cmd *cobra.Command) {
	wrap := func(f *pflag.Flag) {
		if list, ok := f.Value.(pflag.SliceValue); ok && f.Value.Type() == "stringSlice" {
			f.Value = linesValue{Value: f.Value, SliceValue: list, hasComments: f.Name == "backup-key"} // as in a recipients file of age
		}
	}
	cmd.Flags().VisitAll(wrap)
	cmd.PersistentFlags().VisitAll(wrap)
	for _, sub := range cmd.Commands() {
		AcceptLines(sub)
	}
}
