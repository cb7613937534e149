package command

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/cli"
)

var writeReference = flag.Bool("write-reference", false, "write docs/commands.md from the command tree")

func TestCommandReferenceIsCurrent(t *testing.T) {
	t.Parallel()
	var index, sections strings.Builder
	var describe func(*cobra.Command)
	describe = func(cmd *cobra.Command) {
		for _, sub := range cmd.Commands() {
			if !sub.IsAvailableCommand() {
				continue
			}
			path := sub.CommandPath()
			fmt.Fprintf(&index, "| [%s](#%s) | %s |\n", path, strings.ReplaceAll(path, " ", "-"), sub.Short)
			fmt.Fprintf(&sections, "\n## %s\n\n```text\n%s\n```\n", path, strings.TrimSpace(sub.UseLine()+"\n\n"+sub.Long))
			topics, shared := cli.FlagSections(sub)
			for _, topic := range topics {
				sections.WriteString(flagTable(topic.Title, topic.Flags))
			}
			if slices.Contains(shared, "--context") {
				sections.WriteString("\nIt takes the [connection flags](#connection-flags).\n")
			} else if len(shared) > 0 {
				fmt.Fprintf(&sections, "\nIt takes these [connection flags](#connection-flags): `%s`.\n", strings.Join(shared, "`, `"))
			}
			describe(sub)
		}
	}
	connection, _, err := cli.NewRoot().Find([]string{"connection"})
	require.NoError(t, err)
	sections.WriteString("\n## Connection flags\n" + flagTable("Flags", connection.Flags()))
	describe(connection.Root())
	want := "# Command reference\n\nThis page is generated from the help of `meros`.\n\n| command | what it does |\n|---|---|\n" + index.String() + sections.String()

	page := filepath.Join(root, "docs/commands.md")
	if *writeReference {
		require.NoError(t, os.WriteFile(page, []byte(want), 0o644))
	}
	got, err := os.ReadFile(page)
	require.NoError(t, err)
	require.Equal(t, want, string(got), "run go test ./internal/tests/command -run Reference -write-reference")
}

func flagTable(title string, flags *pflag.FlagSet) string {
	cell := strings.NewReplacer("|", `\|`, "\n", " ", "<", "&lt;", "*", `\*`)
	var rows strings.Builder
	flags.VisitAll(func(f *pflag.Flag) {
		value, usage := pflag.UnquoteUsage(f)
		name := strings.TrimSpace("--" + f.Name + " " + value)
		if f.Shorthand != "" {
			name = "-" + f.Shorthand + ", " + name
		}
		byDefault := ""
		if !map[string]bool{"": true, "[]": true, "false": true}[f.DefValue] {
			byDefault = "`" + f.DefValue + "`"
		}
		fmt.Fprintf(&rows, "| `%s` | %s | %s |\n", strings.ReplaceAll(name, "|", `\|`), byDefault, cell.Replace(usage))
	})
	return "\n| " + strings.ToLower(title) + " | default | meaning |\n|---|---|---|\n" + rows.String()
}
