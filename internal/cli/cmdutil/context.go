package cmdutil

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/connection"
)

// ContextFlag is --context. It also leads from a command to its MasterFlags.
type ContextFlag struct {
	name   string
	Target *MasterFlags

	suppliesMaster bool // the command line has no --master
}

func (c *ContextFlag) String() string        { return c.name }
func (c *ContextFlag) Set(name string) error { c.name = name; return nil }
func (c *ContextFlag) Type() string          { return "string" }

// ApplyConnectionSettings fills in the connection flags that the command line does not give: from
// the environment, and then from a context. --context skips the environment.
func ApplyConnectionSettings(cmd *cobra.Command) error {
	flag := cmd.Flags().Lookup("context")
	if flag == nil {
		return nil
	}
	chosen, ok := flag.Value.(*ContextFlag)
	if !ok {
		return nil
	}
	chosen.suppliesMaster = !cmd.Flags().Changed("master")

	origin, err := connection.Resolve(chosen.name, commandFlags{cmd, chosen.Target})
	if origin.Context != "" {
		chosen.Target.learner = &masterLearner{name: origin.Context, masters: origin.Masters,
			always: strings.HasPrefix(cmd.CommandPath(), "meros members")}
	}
	return err
}

// commandFlags is the connection.FlagSet of a command.
type commandFlags struct {
	cmd    *cobra.Command
	target *MasterFlags
}

func (c commandFlags) Masters() []string { return c.target.Addresses }

func (c commandFlags) IsSet(flag string) bool {
	if flag == connection.Token {
		return c.target.Token != ""
	}
	return c.cmd.Flags().Changed(flag)
}

func (c commandFlags) Set(flag, value string) error {
	if flag == connection.Token {
		c.target.Token = value
		return nil
	}
	if c.cmd.Flags().Lookup(flag) == nil { // such as --marathon, which few commands have
		return nil
	}
	return explainValue(c.cmd.Flags().Set(flag, value))
}
