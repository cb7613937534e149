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

var writeReference = flag.Bool("write-reference", false, "write docs/reference/commands.md from the command tree")

func TestCommandReferenceIsCurrent(t *testing.T) {
	t.Parallel()
	connection, _, err := cli.NewRoot().Find([]string{"connection"})
	require.NoError(t, err)
	want := commandReference(connection)

	page := filepath.Join(root, "docs/reference/commands.md")
	if *writeReference {
		require.NoError(t, os.WriteFile(page, []byte(want), 0o644))
	}
	got, err := os.ReadFile(page)
	require.NoError(t, err)
	require.Equal(t, want, string(got), "run go test ./internal/tests/command -run Reference -write-reference")
}

const referenceHead = `# Command reference

This page is generated from the help of ` + "`meros`" + `. Subcommands follow their command. A flag that several commands share is
described once, and the others link to it.

| command | what it does |
|---|---|
`

const (
	commonFlagsAnchor = "common-flags"
	commonFlagUses    = 10 // commands that make a flag a common one
)

func commandReference(connection *cobra.Command) string {
	commands := commandsBelow(connection.Root())
	homes := flagHomes(commands)
	var page strings.Builder
	page.WriteString(referenceHead)
	for _, cmd := range commands {
		if cmd.Parent() == cmd.Root() {
			fmt.Fprintf(&page, "| [%s](#%s) | %s |\n", cmd.CommandPath(), commandAnchor(cmd), cmd.Short)
		}
	}
	var connectionRows, commonRows []string
	connection.Flags().VisitAll(func(f *pflag.Flag) { connectionRows = append(connectionRows, flagRow(f)) })
	for row, home := range homes {
		if home == commonFlagsAnchor {
			commonRows = append(commonRows, row)
		}
	}
	slices.Sort(commonRows)
	page.WriteString("\n## Connection flags\n" + flagTable("Flags", connectionRows))
	page.WriteString("\n## Common flags\n" + flagTable("Flags", commonRows))
	for _, cmd := range commands {
		page.WriteString(commandSection(cmd, homes))
	}
	return page.String()
}

func commandsBelow(parent *cobra.Command) (commands []*cobra.Command) {
	for _, cmd := range parent.Commands() {
		if cmd.IsAvailableCommand() {
			commands = append(commands, cmd)
			commands = append(commands, commandsBelow(cmd)...)
		}
	}
	return commands
}

func commandAnchor(cmd *cobra.Command) string { return strings.ReplaceAll(cmd.CommandPath(), " ", "-") }

// flagHomes maps each flag's row to the anchor of the section that has it: that of the common
// flags, or else that of the command with the most flags.
func flagHomes(commands []*cobra.Command) map[string]string {
	users := map[string][]string{}
	flagCount := map[string]int{}
	for _, cmd := range commands {
		topics, _ := cli.FlagSections(cmd)
		for _, topic := range topics {
			topic.Flags.VisitAll(func(f *pflag.Flag) {
				row := flagRow(f)
				users[row] = append(users[row], commandAnchor(cmd))
				flagCount[commandAnchor(cmd)]++
			})
		}
	}
	homes := map[string]string{}
	for row, anchors := range users {
		homes[row] = slices.MaxFunc(anchors, func(a, b string) int { return flagCount[a] - flagCount[b] })
		if len(anchors) >= commonFlagUses {
			homes[row] = commonFlagsAnchor
		}
	}
	return homes
}

func commandSection(cmd *cobra.Command, homes map[string]string) string {
	help := cmd.Long
	if help == "" && cmd.Parent() != cmd.Root() { // the index describes the others
		help = cmd.Short + "."
	}
	section := fmt.Sprintf("\n## %s\n\n```text\n%s\n```\n", cmd.CommandPath(), strings.TrimSpace(cmd.UseLine()+"\n\n"+help))
	topics, connection := cli.FlagSections(cmd)
	var links []string
	for _, topic := range topics {
		var rows []string
		topic.Flags.VisitAll(func(f *pflag.Flag) {
			if home := homes[flagRow(f)]; home == commandAnchor(cmd) {
				rows = append(rows, flagRow(f))
			} else {
				links = append(links, fmt.Sprintf("[`--%s`](#%s)", f.Name, home))
			}
		})
		section += flagTable(topic.Title, rows)
	}
	if slices.Contains(connection, "--context") {
		links = append(links, "[connection flags](#connection-flags)")
	} else {
		for _, name := range connection {
			links = append(links, fmt.Sprintf("[`%s`](#connection-flags)", name))
		}
	}
	if len(links) > 0 {
		section += "\nShared: " + strings.Join(links, ", ") + ".\n"
	}
	return section
}

func flagTable(title string, rows []string) string {
	if len(rows) == 0 {
		return ""
	}
	return "\n| " + strings.ToLower(title) + " | default | meaning |\n|---|---|---|\n" + strings.Join(rows, "")
}

func flagRow(f *pflag.Flag) string {
	cell := strings.NewReplacer("|", `\|`, "\n", " ", "<", "&lt;", "*", `\*`)
	value, usage := pflag.UnquoteUsage(f)
	name := strings.TrimSpace("--" + f.Name + " " + value)
	if f.Shorthand != "" {
		name = "-" + f.Shorthand + ", " + name
	}
	byDefault := ""
	if !map[string]bool{"": true, "[]": true, "false": true}[f.DefValue] {
		byDefault = "`" + f.DefValue + "`"
	}
	return fmt.Sprintf("| `%s` | %s | %s |\n", strings.ReplaceAll(name, "|", `\|`), byDefault, cell.Replace(usage))
}
