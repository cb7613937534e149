package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/connection"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/cli/server"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
)

func newCA() *cobra.Command {
	cmd := cmdutil.ClientCommand("ca", "List and revoke certificates, and rotate the built-in CA", listCertificates)
	cmd.Long = `Manage the certificate authority that meros init created.

Without a subcommand, list the certificates that have not expired.`
	cmdutil.AddJSON(cmd)
	rotate := cmdutil.ClientCommand("rotate", "Sign with a new CA key; running nodes renew their certificates at once", rotateCA)
	retire := cmdutil.ClientCommand("retire", "Stop trusting the CA key that the last rotation replaced", retireCA)
	retire.Flags().Bool("force", false, "lock out holders that have not renewed, and close connections opened with older certificates; off by default")
	revoke := cmdutil.ClientCommand("revoke ID", "Revoke a certificate and close its connections", revokeCertificate)
	revoke.Flags().Bool("unlisted", false, "accept an ID that meros ca does not list, as after a restore; off by default")
	renew := cmdutil.ClientCommand("renew", "Renew your own certificate from meros login, and refresh its context", renewCertificate)
	cmdutil.AddJSON(renew)
	cmd.AddCommand(
		cmdutil.ClientCommand("pem", "Print the trusted CA certificates, for clients such as curl or Prometheus", printAuthorities),
		revoke, rotate, retire, renew, newRecoverAdmin())
	return cmd
}

func caStatus(cmd *cobra.Command, c *client.Client) (status pki.Status, err error) {
	if err = c.Do(cmd.Context(), http.MethodGet, "/ca", nil, &status); err == nil && len(status.Authorities) == 0 {
		err = errors.New("the answer names no certificate authority")
	}
	return status, err
}

func listCertificates(cmd *cobra.Command, c *client.Client, _ []string) error {
	status, err := caStatus(cmd, c)
	if err != nil {
		return err
	}
	if cmdutil.WantsJSON(cmd) {
		return cmdutil.PrintJSON(cmd.OutOrStdout(), status)
	}
	signer := status.Authorities[len(status.Authorities)-1].Fingerprint
	return cmdutil.PrintList(cmd, status.Certificates, "ID\tPRINCIPAL\tGROUPS\tADDRESS\tEXPIRES\tSTATE", func(cert pki.Certificate) []string {
		state := "valid"
		switch {
		case cert.Revoked:
			state = "revoked"
		case cert.Ended:
			state = "ended"
		case cert.DepartedSlave != "":
			state = "departed"
		case cert.Issuer != signer:
			state = "previous CA"
		}
		return []string{cert.ID, cert.Principal, cmp.Or(strings.Join(cert.Groups, ","), "-"), cmp.Or(cert.Address, "-"), cert.Expires.Format(time.RFC3339), state}
	})
}

const systemTrustWarning = "do not trust the cluster's CA system-wide: whoever has a node's join token can get a certificate for " +
	"any host name that meros init --permit-hosts has not excluded"

func printAuthorities(cmd *cobra.Command, c *client.Client, _ []string) error {
	status, err := caStatus(cmd, c)
	for _, a := range status.Authorities {
		if err == nil {
			_, err = fmt.Fprint(cmd.OutOrStdout(), a.PEM)
		}
	}
	if err == nil {
		cmdutil.PrintNotice(cmd.ErrOrStderr(), "warning: %s", systemTrustWarning)
	}
	return err
}

func revokeCertificate(cmd *cobra.Command, c *client.Client, args []string) error {
	id := strings.ToLower(args[0])
	if !ca.IsID(id) {
		return cmdutil.Usagef("ID %.40q: must be 16 hexadecimal digits, as meros ca lists them", args[0])
	}
	path := "/ca/certificates/" + id
	if unlisted, _ := cmd.Flags().GetBool("unlisted"); unlisted {
		path += "?unlisted=true"
	}
	if err := c.Do(cmd.Context(), http.MethodDelete, path, nil, nil); err != nil {
		return err
	}
	cmdutil.PrintLine(cmd.OutOrStdout(), "revoked certificate %s", id)
	return nil
}

func rotateCA(cmd *cobra.Command, c *client.Client, _ []string) error {
	if err := c.Do(cmd.Context(), http.MethodPost, "/ca/rotate", nil, nil); err != nil {
		return err
	}
	cmdutil.PrintLine(cmd.OutOrStdout(), "rotated the CA; run meros ca retire when meros ca shows no certificate of the previous one")
	return renewIfOwn(cmd, c)
}

func retireCA(cmd *cobra.Command, c *client.Client, _ []string) error {
	force, _ := cmd.Flags().GetBool("force")
	// The leader would wait for this backup itself, but perhaps for longer than a request may take.
	if backups, _ := c.BackupStatus(cmd.Context()); backups.CAPending && !force {
		cmdutil.PrintNotice(cmd.ErrOrStderr(), "waiting for a backup with the present CA")
		if _, err := c.CreateBackup(cmd.Context()); err != nil {
			return fmt.Errorf("no backup has the present CA yet: %w; repair that and try again, or use --force", err)
		}
	}
	before, err := caStatus(cmd, c)
	if err != nil {
		return err
	}
	if err := c.Do(cmd.Context(), http.MethodPost, "/ca/retire", map[string]bool{"force": force}, nil); err != nil {
		return err
	}
	cmdutil.PrintLine(cmd.OutOrStdout(), "retired the previous CA")
	if names := lockedOut(before); names != "" {
		cmdutil.PrintNotice(cmd.ErrOrStderr(), "these can return only with a new join token: %s", names)
	}
	return renewIfOwn(cmd, c) // which also drops that CA from the context
}

// lockedOut names the holders that a retirement locks out.
func lockedOut(status pki.Status) string {
	const maxNamed = 20
	signer := status.Authorities[len(status.Authorities)-1].Fingerprint
	var names []string
	for _, cert := range status.Certificates {
		switch {
		case cert.Issuer == signer || cert.Revoked || cert.Ended:
		case cert.DepartedSlave != "":
			names = append(names, strings.TrimSpace("slave "+cert.DepartedSlave+" "+cert.Address))
		case !slices.Contains(cert.Groups, access.GroupMaster): // a master signs its own
			names = slices.Insert(names, 0, strings.TrimSpace(cert.Principal+" "+cert.Address))
		}
	}
	if len(names) > maxNamed {
		names = append(names[:maxNamed], fmt.Sprintf("and %d more", len(names)-maxNamed))
	}
	return strings.Join(names, ", ")
}

// ownCredentials returns the directory of the command's certificate, if meros login made that.
func ownCredentials(cmd *cobra.Command) (dir string, ok bool) {
	cert, _ := cmd.Flags().GetString("tls-cert")
	return filepath.Dir(cert), connection.IsLogin(cert)
}

func renewIfOwn(cmd *cobra.Command, c *client.Client) error {
	if _, ok := ownCredentials(cmd); !ok {
		return nil
	}
	if err := renewCertificate(cmd, c, nil); err != nil {
		return fmt.Errorf("%w; try meros ca renew", err)
	}
	return nil
}

func renewCertificate(cmd *cobra.Command, _ *client.Client, _ []string) error {
	dir, ok := ownCredentials(cmd)
	if !ok {
		return cmdutil.Usagef("renew: needs a context that meros login made; nodes renew their certificates by themselves")
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), leaderWait)
	defer cancel()
	c, err := pki.Open(ctx, pki.Config{Dir: dir})
	if err != nil {
		return err
	}
	// The credentials know only the masters of the login's time, and the context has learned others since.
	if masters, _ := cmd.Flags().GetStringSlice("master"); !cmdutil.IsZK(masters) {
		ca.Of(c.TLS()).AddContacts(masters)
	}
	if err := ca.Retry(ctx, cmdutil.Warnings(), "waiting for a master", func() error { return c.Renew(ctx) }); err != nil {
		return err
	}
	if c, err = pki.Open(ctx, pki.Config{Dir: dir}); err != nil { // without those contacts, some of which may be gone
		return err
	}
	cmdutil.PrintLine(cmdutil.TextOut(cmd), "renewed the certificate of %s until %s", c.Principal(), c.Expires().Format(time.DateOnly))
	file, err := connection.LoadContexts()
	if err != nil {
		return err
	}
	for _, settings := range file.Contexts {
		if settings["tls-cert"] == c.Files().Cert {
			settings["master"] = strings.Join(c.Masters(), ",")
		}
	}
	if err := file.Write(); err != nil {
		return err
	}
	return cmdutil.PrintIfJSON(cmd, map[string]any{"principal": c.Principal(), "expires": c.Expires()})
}

func newRecoverAdmin() *cobra.Command {
	var workDir, dir, principal string
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Regain admin access, as root on a master",
		Long: `Print a meros login command for a new admin. Run it on any master's host, as a user who can read the
work directory. The cluster must have a leader; nothing has to be stopped.`,
		Args: cmdutil.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if workDir == "" && dir == "" {
				return cmdutil.BadFlag("work-dir", "", "is required: a master's work directory")
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), leaderWait)
			defer cancel()
			token, err := pki.RecoverAdmin(ctx, cmp.Or(dir, filepath.Join(workDir, server.CredentialsDir)), principal)
			if err == nil {
				err = cmdutil.PrintResult(cmd, map[string]string{"token": token}, "meros login %s", cmdutil.ShellWord(token))
			}
			return err
		},
	}
	cmd.Flags().StringVar(&workDir, "work-dir", "", "the master's work `directory`; required without --tls-dir")
	cmd.Flags().StringVar(&dir, "tls-dir", "", "`directory` of the master's credentials; by default pki in --work-dir")
	cmd.Flags().StringVar(&principal, "principal", "admin", "the admin's `name`, which matters if the policy names its admins instead of group:admin")
	cmdutil.AddJSON(cmd)
	return cmd
}
