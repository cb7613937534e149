package admin

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/connection"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
)

func newContext() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "context",
		Short: "List, save and switch between named connections to clusters",
		Long: `A context is a named set of connection flags. Commands take each connection flag from the command
line, else from its variable (MEROS_MASTER, MEROS_TLS_CA and so on), else from the current context.
Contexts are kept in $MEROS_CONFIG, by default ~/.config/meros/config.yaml.

Without a subcommand, list the contexts.`,
		Example: `  meros context set prod --master m1:5050,m2:5050 --tls-ca ca.pem --token-file prod.token
  meros context use prod`,
		Args: cmdutil.NoArgs,
		RunE: listContexts,
	}
	cmdutil.AddJSON(cmd)
	cmd.AddCommand(newContextSet(),
		editContext("use NAME", "Make a context the current one", func(file *connection.ContextFile, name string) { file.Current = name }),
		editContext("delete NAME", "Delete a context, but not the files that it names", func(file *connection.ContextFile, name string) {
			delete(file.Contexts, name)
			if file.Current == name {
				file.Current = ""
			}
		}))
	return cmd
}

var zkPassword = regexp.MustCompile(`(://[^:@/]*):.*@`)

func listContexts(cmd *cobra.Command, _ []string) error {
	file, err := connection.LoadContexts()
	if err != nil {
		return err
	}
	type row struct {
		Name     string            `json:"name"`
		Current  bool              `json:"current"`
		Settings map[string]string `json:"settings"`
	}
	var rows []row
	for _, name := range slices.Sorted(maps.Keys(file.Contexts)) {
		settings := file.Contexts[name]
		if masters, ok := settings["master"]; ok {
			settings["master"] = zkPassword.ReplaceAllString(masters, "$1:***@")
		}
		rows = append(rows, row{name, name == file.Current, settings})
	}
	return cmdutil.PrintList(cmd, rows, "CURRENT\tNAME\tMASTERS\tIDENTITY", func(r row) []string {
		return []string{map[bool]string{true: "*"}[r.Current], r.Name, cmp.Or(r.Settings["master"], "-"), cmp.Or(r.Settings["token-file"], r.Settings["tls-cert"], "-")}
	})
}

func newContextSet() *cobra.Command {
	f := &cmdutil.MasterFlags{}
	cmd := &cobra.Command{
		Use:   "set NAME",
		Short: "Save the given connection flags as a context",
		Long:  "Save the given connection flags as a context, replacing one of that name. The first context becomes the current one.",
		Args:  cmdutil.ArgsOfUse,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.With(func(*client.Client) error { return nil }); err != nil { // checks addresses and files
				return err
			}
			settings := map[string]string{"master": strings.Join(f.Addresses, ",")}
			for _, name := range connection.Flags {
				if name != "master" && cmd.Flags().Changed(name) {
					settings[name] = cmd.Flags().Lookup(name).Value.String()
				}
			}
			path, err := connection.SaveContext(args[0], settings, false)
			if err == nil {
				fmt.Fprintf(cmd.OutOrStdout(), "saved context %s in %s\n", args[0], path)
			}
			return err
		},
	}
	f.AddOwn(cmd)
	f.AddToken(cmd)
	cmd.Flags().String("marathon", "", "`URL` of Marathon; by default it is found through the masters")
	cmd.Flags().String("chronos", "", "`URL` of Chronos; by default it is found through the masters")
	return cmd
}

func editContext(use, short string, edit func(file *connection.ContextFile, name string)) *cobra.Command {
	return &cobra.Command{Use: use, Short: short, Args: cmdutil.ArgsOfUse, RunE: func(_ *cobra.Command, args []string) error {
		file, err := connection.LoadContexts()
		if err != nil {
			return err
		}
		if _, err := file.Get(args[0]); err != nil {
			return err
		}
		edit(file, args[0])
		return file.Write()
	}}
}
