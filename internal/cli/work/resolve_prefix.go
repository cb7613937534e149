package work

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/base/lazy"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
)

// generatedPart matches the random part of an ID of meros run or Marathon. Its group is the first
// eight digits.
var generatedPart = lazy.Regexp(`^run-([0-9a-f]{8})[0-9a-f]{4}|\.([0-9a-f]{8})(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}`)

// hasGeneratedPart reports whether a prefix of id is too long to begin another ID by chance.
func hasGeneratedPart(prefix, id string) bool {
	m := generatedPart().FindStringSubmatchIndex(id)
	return m != nil && len(prefix) >= max(m[3], m[5])
}

var (
	// readingCommands change nothing, unless they have --stop.
	readingCommands = []string{"logs", "status", "explain", "top", "get", "attach", "show", "versions", "history", "save"}
	// destroyingCommands have the stricter rule of cmdutil.ConfirmDeletion.
	destroyingCommands = []string{"delete", "restore", "recover"}
)

// acceptPrefix fails unless a command may take prefix for id. In a script it may not: once train1 has
// ended, that name would stand for train10.
func acceptPrefix(cmd *cobra.Command, kind, prefix, id string) error {
	stops, _ := cmd.Flags().GetBool("stop")
	switch {
	case hasGeneratedPart(prefix, id), slices.Contains(destroyingCommands, cmd.Name()):
		return nil
	case !cmdutil.AtTerminal(cmd):
		return prefixError{kind: kind, prefix: prefix, id: id}
	case slices.Contains(readingCommands, cmd.Name()) && !stops:
		return nil
	}
	return cmdutil.ConfirmDeletion(cmd, prefix, id, fmt.Sprintf("%s is only the beginning of the %s %s", prefix, kind, id))
}

// A prefixError says that a name has matched nothing, although an ID begins with it.
type prefixError struct{ kind, prefix, id string }

func (e prefixError) Unwrap() error { return client.ErrNotFound }

func (e prefixError) Error() string {
	return fmt.Sprintf("%s %.200q: no such %[1]s (it is a prefix of %[3]s, but prefixes need a terminal)", e.kind, e.prefix, e.id)
}
