package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

func newSecret() *cobra.Command {
	cmd := clientCommand("secret", "Set, list and delete the secrets that tasks can use", listSecrets)
	cmd.Long = `The masters keep secrets encrypted, and hand one to a slave when it starts a task that names it. No command
prints a value.

Without a subcommand, list the secrets that you may use or change.`
	cmd.Example = `  meros secret set team-a/db --file password.txt
  meros run --secret team-a/db,env=PASSWORD -- ./migrate`
	addJSON(cmd)
	list := clientCommand("list", "List the secrets that you may use or change", listSecrets)
	addJSON(list)
	cmd.AddCommand(newSecretSet(), list, clientCommand("delete NAME", "Delete a secret; running tasks keep its value",
		func(cmd *cobra.Command, c *client.Client, args []string) error {
			if err := offer.ValidateSecretName(args[0]); err != nil {
				return &usageError{err}
			}
			if err := c.DeleteSecret(cmd.Context(), args[0]); err != nil {
				return orUpgrade(err)
			}
			printLine(cmd.OutOrStdout(), "deleted secret %s", args[0])
			return nil
		}))
	return cmd
}

// orUpgrade explains the answer of a leader that does not know a route.
func orUpgrade(err error) error {
	if e, ok := errors.AsType[*client.Error](err); ok && e.Reason == offer.ReasonNone &&
		(e.Status == http.StatusNotFound || e.Status == http.StatusMethodNotAllowed) {
		return fmt.Errorf("the leading master %s runs an earlier release that lacks this feature: upgrade the masters", e.Address)
	}
	return err
}

func listSecrets(cmd *cobra.Command, c *client.Client, _ []string) error {
	secrets, err := c.Secrets(cmd.Context())
	if err != nil {
		return orUpgrade(err)
	}
	return printList(cmd, secrets, "NAME\tBYTES\tUPDATED\tBY\tKEY", func(s offer.SecretInfo) []string {
		if s.Unreadable {
			s.Key += " (missing)"
		}
		return []string{s.Name, strconv.Itoa(s.Bytes), s.Updated.Format(time.RFC3339), cmp.Or(s.By, "-"), s.Key}
	})
}

func newSecretSet() *cobra.Command {
	var file string
	var exact bool
	cmd := clientCommand("set NAME", "Create or replace a secret, from a file, standard input or a prompt", func(cmd *cobra.Command, c *client.Client, args []string) error {
		if err := offer.ValidateSecretName(args[0]); err != nil {
			return &usageError{err}
		}
		value, err := readSecretValue(cmd, file)
		if err != nil {
			return usagef("secret %q: %v", args[0], err)
		}
		if !exact {
			value = trimLine(value)
		}
		if len(value) == 0 {
			return usagef("secret %q: is empty (allowed: 1 to %d bytes)", args[0], offer.MaxSecret)
		} else if len(value) > offer.MaxSecret {
			return usagef("secret %q: is too large (allowed: 1 to %d bytes)", args[0], offer.MaxSecret)
		}
		info, err := c.SetSecret(cmd.Context(), args[0], value)
		if err != nil {
			return orUpgrade(err)
		}
		if info.Key == "registry" {
			printNotice(cmd.ErrOrStderr(), "warning: the key is stored beside the secret, so a master's files or a snapshot reveal it; "+
				"give the masters --secret-key-file, or use a cluster from meros init")
		}
		printLine(cmd.OutOrStdout(), "set secret %s: %d bytes", info.Name, info.Bytes)
		return nil
	})
	cmd.Long = `Create or replace a secret of up to 64 KiB. The value is never an argument, because other users can see those.
A value that is one line of text loses its line ending and byte order mark; any other is stored unchanged.`
	cmd.Flags().StringVar(&file, "file", "", "read the value from this `file`; by default from standard input")
	cmd.Flags().BoolVar(&exact, "exact", false, "keep the line ending of a value that is one line")
	return cmd
}

// readSecretValue reads a little more than a secret may have.
func readSecretValue(cmd *cobra.Command, file string) ([]byte, error) {
	in := cmd.InOrStdin()
	if file != "" && file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		in = f
	} else if f, ok := in.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		fmt.Fprint(cmd.ErrOrStderr(), "Value (not shown): ")
		defer fmt.Fprintln(cmd.ErrOrStderr())
		return term.ReadPassword(int(f.Fd()))
	}
	return io.ReadAll(io.LimitReader(in, offer.MaxSecret+8))
}

// trimLine removes what an editor or echo puts around one line of text.
func trimLine(value []byte) []byte {
	line := bytes.TrimSuffix(bytes.TrimSuffix(bytes.TrimPrefix(value, []byte("\ufeff")), []byte("\n")), []byte("\r"))
	if !utf8.Valid(line) || bytes.ContainsFunc(line, unicode.IsControl) {
		return value
	}
	return line
}

// parseSecretRef reads NAME,env=VARIABLE or NAME,file=PATH[,owner=UID[:GID]][,mode=OCTAL].
func parseSecretRef(text string) (ref offer.SecretRef, err error) {
	parts := strings.Split(text, ",")
	ref.Name = parts[0]
	for _, part := range parts[1:] {
		switch key, value, _ := strings.Cut(part, "="); strings.ToLower(key) {
		case "env":
			ref.Variable = value
		case "file":
			ref.Path = value
		case "owner":
			ref.Owner = value
		case "mode":
			if ref.Mode, err = parseFileMode(value); err != nil {
				return ref, err
			}
		default:
			return ref, fmt.Errorf("option %.40q is not known (allowed: env, file, owner, mode)", key)
		}
	}
	if (ref.Variable == "") == (ref.Path == "") {
		return ref, errors.New("must be NAME,env=VARIABLE or NAME,file=PATH")
	}
	return ref, nil
}

func parseFileMode(text string) (fs.FileMode, error) {
	mode, err := strconv.ParseUint(strings.TrimPrefix(text, "0o"), 8, 9)
	if err != nil || mode == 0 {
		return 0, fmt.Errorf("mode %.20q: is not valid (allowed: 0001 to 0777, in octal)", text)
	}
	return fs.FileMode(mode), nil
}

// addSecrets gives a task the secrets of --secret.
func addSecrets(task *offer.Task, flags []string) error {
	for i, text := range flags {
		ref, err := parseSecretRef(text)
		if err == nil {
			task.Secrets = append(task.Secrets, ref)
			err = offer.ValidateSecrets(task)
		}
		if err != nil {
			return badFlag("secret", text, strings.TrimPrefix(err.Error(), fmt.Sprintf("secrets[%d].", i)))
		}
	}
	return nil
}
