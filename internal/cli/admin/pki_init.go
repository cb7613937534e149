package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/connection"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/base/nodedir"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/cli/server"
	"github.com/meros-project/meros/offer/access/pki"
)

// leaderWait is how long a command that is not a server waits for a leader.
const leaderWait = 30 * time.Second

type initFlags struct {
	workDir, listen, advertise string
	cfg                        pki.InitConfig
}

func newInit() *cobra.Command {
	f := &initFlags{}
	cmd := &cobra.Command{
		Use:   "init",
		Short: "Create a cluster with TLS and a default-deny policy",
		Long: `Create a certificate authority in the first master's work directory. Print the commands that start
that master, join further masters and slaves, and set up an operator. The tokens in them are shown
only once; meros token create makes more.`,
		Example: "  meros init --work-dir /var/lib/meros-master --listen 10.0.0.1:5050",
		Args:    cmdutil.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	flags := cmd.Flags()
	flags.StringVar(&f.workDir, "work-dir", "", "the first master's work `directory`; required")
	flags.StringVar(&f.listen, "listen", "127.0.0.1:5050", "`HOST:PORT` on which that master will listen")
	flags.StringVar(&f.advertise, "advertise", "", "`HOST:PORT` at which others reach --listen; the same by default")
	flags.StringSliceVar(&f.cfg.Hosts, "tls-host", nil, "further `names` or IP addresses for its certificate; by default only the advertised one")
	flags.StringSliceVar(&f.cfg.PermittedHosts, "permit-hosts", nil, "DNS `domains` and CIDR ranges to which the CA is limited for good, as name constraints; by default it can certify any host")
	flags.IntVar(&f.cfg.Masters, "master-uses", 2, "`number` of masters that may join with the masters' token")
	flags.IntVar(&f.cfg.Slaves, "slave-uses", 100, "`number` of slaves that may join with the slaves' token")
	flags.DurationVar(&f.cfg.TokenTTL, "ttl", 24*time.Hour, "how long the tokens are valid")
	flags.DurationVar(&f.cfg.CertLifetime, "cert-lifetime", 30*24*time.Hour, "how long the nodes' certificates are valid; they renew before half of it is over")
	cmdutil.AddJSON(cmd)
	return cmd
}

func (f *initFlags) run(cmd *cobra.Command) error {
	if f.workDir == "" {
		return cmdutil.BadFlag("work-dir", "", "is required: the first master's work directory")
	}
	f.cfg.Dir, f.cfg.Address = filepath.Join(f.workDir, server.CredentialsDir), cmp.Or(f.advertise, f.listen)
	if err := cmp.Or(cmdutil.CheckAddress("listen", f.listen), server.CheckAdvertised(f.cfg.Address)); err != nil {
		return err
	}
	if f.cfg.Masters < 1 || f.cfg.Slaves < 1 {
		return cmdutil.Usagef("--master-uses %d, --slave-uses %d: must be at least 1", f.cfg.Masters, f.cfg.Slaves)
	}
	if err := os.MkdirAll(f.workDir, 0o700); err != nil { // Init would let others enter it
		return err
	}
	tokens, err := pki.Init(f.cfg)
	if errors.Is(err, pki.ErrInitialized) {
		return fmt.Errorf("%s has credentials already: meros token create makes new tokens, and meros ca recover restores an admin's access", f.workDir)
	}
	if err == nil && !nodedir.IsRootsMaster(f.workDir) {
		err = server.KeepOwner(f.workDir)
	}
	if err != nil {
		return err
	}
	if cmdutil.WantsJSON(cmd) {
		return cmdutil.PrintJSON(cmd.OutOrStdout(), map[string]string{"master_token": tokens.Master, "slave_token": tokens.Slave, "admin_token": tokens.Admin})
	}
	start := "meros master --work-dir " + cmdutil.ShellWord(f.workDir) + " --listen " + cmdutil.ShellWord(f.listen)
	if f.advertise != "" {
		start += " --advertise " + cmdutil.ShellWord(f.advertise)
	}
	start += " --audit-log " + cmdutil.ShellWord(filepath.Join(f.workDir, "audit.log"))
	if len(f.cfg.PermittedHosts) == 0 {
		defer cmdutil.PrintNotice(cmd.ErrOrStderr(), "warning: %s", systemTrustWarning)
	}
	_, err = fmt.Fprintf(cmd.OutOrStdout(), `Start the first master on this host:
  %s

Join up to %d more masters, each with its own address for HOST:
  meros master --work-dir /var/lib/meros-master --listen HOST:5050 --audit-log /var/lib/meros-master/audit.log --join-token %s

Join up to %d slaves:
  meros slave --work-dir /var/lib/meros-slave --listen HOST:5051 --discovery auto --cpu-burst --audit-log /var/lib/meros-slave/audit.log --join-token %s

When the masters have joined, set up one operator:
  meros login %s

The tokens are secret, are not shown again, and expire at %s.
`, start, f.cfg.Masters, cmdutil.ShellWord(tokens.Master), f.cfg.Slaves, cmdutil.ShellWord(tokens.Slave), cmdutil.ShellWord(tokens.Admin),
		time.Now().Add(cmp.Or(f.cfg.TokenTTL, 24*time.Hour)).UTC().Format(time.RFC3339))
	return err
}

func newLogin() *cobra.Command {
	var name string
	var sso ssoFlags
	cmd := &cobra.Command{
		Use:   "login [TOKEN]",
		Short: "Sign in with a join token or single sign-on, and save that as the current context",
		Long: `Make a key, have the cluster certify it, and save a context that later commands use. TOKEN comes from
meros init or meros token create --join; file:// and a path reads it from a file. If the masters
are out of reach at the addresses in TOKEN, as behind forwarded ports, name others with --master.

With --sso, sign in at the identity provider of the cluster that --master and --tls-ca, or the current context, name.`,
		Args: cmdutil.ArgsOfUse,
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case sso.on == (len(args) == 1):
				return cmdutil.Usagef("login: expected either TOKEN or --sso")
			case sso.on:
				return sso.login(cmd, name)
			}
			return login(cmd, args[0], name, sso.master.Given(cmd))
		},
	}
	sso.add(cmd)
	cmdutil.AddJSON(cmd)
	cmd.Flags().StringVar(&name, "name", "", "`name` of the context; by default the principal and the first master's host")
	return cmd
}

// login asks the given masters before those that the token names.
func login(cmd *cobra.Command, text, name string, masters []string) error {
	if err := cmdutil.CheckAddresses("master", masters); err != nil {
		return err
	}
	text, err := server.ReadJoinToken("TOKEN", text)
	if err != nil {
		return err
	}
	token, err := ca.ParseToken(text)
	if err != nil {
		return cmdutil.Usagef("TOKEN: the file is empty")
	}
	// Whatever can fail here is tried before the token is spent.
	file, err := connection.LoadContexts()
	if err = cmp.Or(err, connection.CheckContextName(cmp.Or(name, "default"))); err != nil {
		return err
	}
	if file.Path == "" {
		return errors.New("there is no directory for the credentials: set HOME or MEROS_CONFIG")
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), leaderWait)
	defer cancel()
	c, err := pki.Open(ctx, pki.Config{Dir: filepath.Join(filepath.Dir(file.Path), "credentials", token.ID), Token: text,
		Masters: masters, Logger: cmdutil.Warnings()})
	if err != nil {
		return err
	}
	name = cmp.Or(name, contextNameFor(c.Principal(), token.Masters[0]))
	files := c.Files()
	masters = ca.Union(masters, c.Masters())
	path, err := connection.SaveContext(name, map[string]string{"master": strings.Join(masters, ","), "tls-ca": files.CA, "tls-cert": files.Cert,
		"tls-key": files.Key, "tls-domain": files.Domain}, true)
	if err == nil {
		err = printLoggedIn(cmd, c.Principal(), c.Expires(), name, path)
	}
	return err
}
