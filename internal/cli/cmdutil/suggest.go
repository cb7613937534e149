package cmdutil

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

const (
	maxSuggestions = 3
	// maxMistyped is the length in bytes beyond which a word gets no suggestion.
	maxMistyped = 100
)

// SuggestCommands makes every command that has subcommands, and help, answer an unknown one with
// noCommand.
func SuggestCommands(root *cobra.Command) {
	root.InitDefaultHelpCmd()
	help, _, _ := root.Find([]string{"help"})
	help.Args = func(_ *cobra.Command, args []string) error {
		if found, rest, _ := root.Find(args); len(rest) > 0 && found.HasSubCommands() {
			return noCommand(found, rest[0])
		}
		return nil
	}
	EachCommand(root, func(cmd *cobra.Command) {
		check := cmd.Args
		if !cmd.HasSubCommands() || check == nil {
			return
		}
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			err := check(cmd, args)
			if len(args) > 0 && err != nil {
				return noCommand(cmd, args[0])
			}
			return err
		}
	})
}

// EachCommand visits cmd and all commands below it.
func EachCommand(cmd *cobra.Command, visit func(*cobra.Command)) {
	visit(cmd)
	for _, sub := range cmd.Commands() {
		EachCommand(sub, visit)
	}
}

// synonyms has the subcommands that a verb may stand for.
var synonyms = map[string][]string{
	"ls":     {"list"},
	"rm":     {"delete", "remove", "revoke"},
	"remove": {"delete", "revoke"},
	"delete": {"remove", "revoke"},

	"undrain":  {"reactivate"},
	"uncordon": {"reactivate"},
}

// noCommand suggests a similar subcommand of parent, or one of exactly that name elsewhere, as
// meros apps scale is for meros scale. Without a suggestion it lists the subcommands.
func noCommand(parent *cobra.Command, name string) error {
	var names, meant []string
	for _, c := range parent.Commands() {
		if c.IsAvailableCommand() {
			names = append(names, c.Name())
		}
	}
	for _, similar := range Closest(name, names) {
		meant = append(meant, parent.CommandPath()+" "+similar)
	}
	for _, verb := range synonyms[strings.ToLower(name)] {
		onlyForObjects := verb == "delete" && !parent.HasParent()
		if slices.Contains(names, verb) && !onlyForObjects {
			return Usagef("%s has no command %.100q; did you mean %[1]s %[3]s?", parent.CommandPath(), name, verb)
		}
	}
	EachCommand(parent.Root(), func(c *cobra.Command) {
		if !c.IsAvailableCommand() || !c.HasParent() || c.Parent() == parent {
			return
		}
		// The same verb of another group acts on something else, and may destroy it.
		ofOtherGroup := parent.HasParent() && c.Parent().HasParent()
		if !ofOtherGroup && strings.EqualFold(c.Name(), name) {
			meant = append(meant, c.CommandPath())
		}
	})
	if len(meant) > 0 {
		return Usagef("%s has no command %.100q; %s", parent.CommandPath(), name, DidYouMean(meant))
	}
	return Usagef("%s has no command %.100q (allowed: %s)", parent.CommandPath(), name, strings.Join(names, ", "))
}

// ExplainFlagError suggests a flag for an unknown one.
func ExplainFlagError(cmd *cobra.Command, err error) error {
	// The flag may belong to a subcommand whose name is mistyped.
	if args := cmd.Flags().Args(); cmd.HasSubCommands() && len(args) > 0 {
		if err := cmd.ValidateArgs(args); err != nil {
			return err
		}
	}
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		var names []string
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if !f.Hidden {
				names = append(names, f.Name)
			}
		})
		name := unknown.GetSpecifiedName()
		if letters := unknown.GetSpecifiedShortnames(); letters != "" { // as in -cpus
			name, _, _ = strings.Cut(letters, "=")
		}
		if meant := Closest(name, names); len(meant) > 0 {
			for i := range meant {
				meant[i] = "--" + meant[i]
			}
			return Usagef("%v; %s", err, DidYouMean(meant))
		}
	}
	return Usagef("%v; see %s --help", explainValue(err), cmd.CommandPath())
}

func DidYouMean(choices []string) string {
	return "did you mean " + strings.Join(choices[:min(len(choices), maxSuggestions)], " or ") + "?"
}

// Closest returns the choices that word is most likely a mistake for, ignoring letter case. A choice
// is near if it is one edit away, or two for a long word. A choice that begins with word, or that
// word begins with, counts as a little further than one edit.
func Closest(word string, choices []string) (best []string) {
	if len(word) < 2 || len(word) > maxMistyped {
		return nil
	}
	word = strings.ToLower(word)
	least := 3 // in half edits
	if len(word) >= 6 {
		least = 4
	}
	for _, choice := range choices {
		lower := strings.ToLower(choice)
		cost := 2 * editDistance(word, lower)
		if strings.HasPrefix(lower, word) || len(lower) >= 3 && strings.HasPrefix(word, lower) {
			cost = min(cost, 3)
		}
		if cost < least {
			least, best = cost, nil
		}
		if cost == least && !slices.Contains(best, choice) {
			best = append(best, choice)
		}
	}
	return best
}

// editDistance counts the insertions, deletions, substitutions and swaps of neighbours that turn a
// into b.
func editDistance(a, b string) int {
	var rows [3][]int // for a[:i], a[:i-1] and a[:i-2]
	for i := range len(a) + 1 {
		row := make([]int, len(b)+1)
		rows = [3][]int{row, rows[0], rows[1]}
		for j := range row {
			switch {
			case i == 0 || j == 0:
				row[j] = i + j
			case a[i-1] == b[j-1]:
				row[j] = rows[1][j-1]
			default:
				row[j] = 1 + min(row[j-1], rows[1][j], rows[1][j-1])
				if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
					row[j] = min(row[j], 1+rows[2][j-2])
				}
			}
		}
	}
	return rows[0][len(b)]
}
