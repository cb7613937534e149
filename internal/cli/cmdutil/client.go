package cmdutil

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/internal/api/connection"
	"github.com/meros-project/meros/internal/api/recovery"
	"github.com/meros-project/meros/master/client"
)

// MasterFlags say where the masters are and how to authenticate. The environment and the current
// context fill in those that are not given; see context.go.
type MasterFlags struct {
	Addresses []string
	TLS       TLSFlags
	zk        ZKTLS
	TokenFile string
	Token     string // from MEROS_TOKEN; there is no flag, because other users can see arguments
	Anonymous bool   // --tls-ca needs no credentials beside it

	LeaderWait   time.Duration // zero means the client's default
	AwaitRestart bool          // as in client.Config
	// Hurried takes what a new leader knows so far, without waiting for its slaves and frameworks.
	Hurried bool

	learner *masterLearner // nil unless the masters and their CA come from a context
}

func (f *MasterFlags) Add(cmd *cobra.Command) {
	f.AddOwn(cmd)
	if !slices.Contains(serverCommands, cmd.Name()) {
		f.AddToken(cmd)
		cmd.Flags().Var(&ContextFlag{Target: f}, "context", "take the connection flags from the context with this `name`; by default the current one")
	}
}

// AddOwn adds the flags that servers have too.
func (f *MasterFlags) AddOwn(cmd *cobra.Command) {
	cmd.Flags().StringSliceVar(&f.Addresses, "master", []string{connection.DefaultMaster}, "`HOST:PORT` of one or more masters, separated by commas, or zk://HOST,.../PATH")
	f.TLS.Add(cmd)
	f.zk.Add(cmd)
}

func (f *MasterFlags) AddToken(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.TokenFile, "token-file", "", "`file` with a bearer token, instead of a client certificate; by default $MEROS_TOKEN, if set")
}

// Given returns the addresses that --master has on the command line, if they have the form HOST:PORT.
func (f *MasterFlags) Given(cmd *cobra.Command) []string {
	named := cmd.Flags().Changed("master")
	if flag := cmd.Flags().Lookup("context"); flag != nil {
		chosen, ok := flag.Value.(*ContextFlag)
		named = named && !(ok && chosen.suppliesMaster)
	}
	if !named || IsZK(f.Addresses) || f.isURL() {
		return nil
	}
	return f.Addresses
}

// isURL reports whether the masters are handlers mounted in other servers.
func (f *MasterFlags) isURL() bool {
	return slices.ContainsFunc(f.Addresses, func(a string) bool {
		return strings.HasPrefix(strings.ToLower(a), "http://") || strings.HasPrefix(strings.ToLower(a), "https://")
	})
}

// check reports an address that is not allowed.
func (f *MasterFlags) check() error {
	if err := CheckMasters("master", f.Addresses, &f.zk); err != nil || IsZK(f.Addresses) {
		return err
	}
	return f.TLS.MayDial(f.Addresses)
}

// Framework fills in where the masters are. A Detector that is an io.Closer must be closed.
func (f *MasterFlags) Framework(cfg *framework.Config) error {
	err := f.check()
	if err != nil {
		return err
	}
	if (f.Token != "" || f.TokenFile != "") && f.TLS.CA != "" && f.TLS.Cert == "" && f.TLS.Key == "" {
		return Usagef("this command needs a certificate, not a bearer token: get one with meros login, or submit a batch job")
	}
	cfg.Insecure, cfg.TLSDomain = f.TLS.Insecure, f.TLS.Domain
	if IsZK(f.Addresses) {
		if cfg.Detector, err = ZKDetector("master", f.Addresses, &f.zk, cfg.Logger); err != nil {
			return err
		}
	} else {
		cfg.Masters = f.Addresses
	}
	cfg.TLS, err = f.TLS.Config()
	return err
}

func (f *MasterFlags) Scheme() string {
	if f.TLS.CA != "" {
		return "https"
	}
	return "http"
}

// With calls do with a client for the cluster.
func (f *MasterFlags) With(do func(*client.Client) error) (err error) {
	cfg := client.Config{Masters: f.Addresses, TLSDomain: f.TLS.Domain, Insecure: f.TLS.Insecure, LeaderWait: f.LeaderWait,
		AwaitRestart: f.AwaitRestart}
	if !f.Hurried {
		cfg.AwaitRecovery = announceRecovery(os.Stderr)
	}
	if cfg.Token, err = connection.ReadToken(f.TokenFile, f.Token); err != nil {
		return err
	}
	cfg.TLS, err = connection.ClientTLS(f.TLS.files(nil), cfg.Token != "" || f.Anonymous, f.TLS.loadOnce)
	if err == nil && !f.isURL() {
		err = f.check()
	}
	if err != nil {
		return err
	}
	if IsZK(f.Addresses) {
		detector, err := ZKDetector("master", f.Addresses, &f.zk, nil)
		if err != nil {
			return err
		}
		defer detector.Close()
		cfg.Masters, cfg.Detector = nil, detector
	}
	c, err := client.New(cfg)
	if err != nil {
		return Usagef("%s", strings.NewReplacer("client: Config.Masters", "--master", "client: Config.Token", "the token").Replace(err.Error()))
	}
	defer c.Close()
	err = do(c)
	if err == nil && f.learner != nil && cfg.TLS != nil && !f.isURL() && !IsZK(f.Addresses) {
		f.learner.once.Do(func() { f.learner.learn(c) })
	}
	return err
}

// announceRecovery says once why a command waits, if it does for long enough to notice.
func announceRecovery(out io.Writer) func(string, time.Duration) {
	var once sync.Once
	return func(reason string, waited time.Duration) {
		if waited >= time.Second {
			once.Do(func() { PrintNotice(out, "%s; waiting up to %v", reason, recovery.Window) })
		}
	}
}

// Ask sends one request to the leader, as client.Client.Do does.
func (f *MasterFlags) Ask(ctx context.Context, method, path string, in, out any) error {
	return f.With(func(c *client.Client) error { return c.Do(ctx, method, path, in, out) })
}

// ClientCommand returns a command with the connection flags that calls run with a client. The words
// of use after the first are its arguments: NAME is required, [NAME] optional, and NAME... repeats.
func ClientCommand(use, short string, run func(cmd *cobra.Command, c *client.Client, args []string) error) *cobra.Command {
	f := &MasterFlags{}
	cmd := &cobra.Command{Use: use, Short: short, Args: ArgsOfUse}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return f.With(func(c *client.Client) error { return run(cmd, c, args) })
	}
	f.Add(cmd)
	return cmd
}

// ArgsOfUse checks the arguments against the command's Use line.
func ArgsOfUse(cmd *cobra.Command, args []string) error {
	words := strings.Fields(strings.ReplaceAll(cmd.Use, "[flags]", ""))[1:]
	if len(words) == 0 {
		return NoArgs(cmd, args)
	}
	wanted := strings.Join(words, " ")
	required := len(words) - strings.Count(wanted, "[")
	if len(args) < required || len(args) > len(words) && !strings.Contains(wanted, "...") {
		return Usagef("%s: %d arguments: expected %s", cmd.Name(), len(args), wanted)
	}
	if slices.Contains(args, "") {
		return Usagef("%s: an argument is empty: expected %s", cmd.Name(), wanted)
	}
	return nil
}

// inFlagTerms rewords the client's errors about TLS so that they name the flags to change.
func inFlagTerms(err error) string {
	failure, ok := errors.AsType[*client.SecurityError](err)
	if !ok {
		return err.Error()
	}

	const flags = "--tls-ca, --tls-cert and --tls-key"
	inFlags := map[client.Problem]string{
		client.PlainTextRefused: string(client.PlainTextRefused) + ": set " + flags + ", or --insecure",
		client.ServerNotTrusted: "its certificate is not trusted by --tls-ca",
		client.ClientNotTrusted: "it does not trust --tls-cert",
		client.WrongRole:        "its certificate does not fit --tls-domain",
		client.ServerWantsTLS:   "the master wants TLS: set " + flags,
		client.ServerHasNoTLS:   "the master speaks plain text: leave out " + flags,
	}[failure.Problem]
	return strings.ReplaceAll(err.Error(), string(failure.Problem), inFlags)
}
