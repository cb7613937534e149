package cmdutil

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/connection"
	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access/pki"
)

// TLSFlags are shared by everything that talks to the cluster.
type TLSFlags struct {
	CA, Cert, Key string
	Domain        string
	Insecure      bool
	Credentials   *pki.Credentials // nil until they are loaded
}

func (f *TLSFlags) Add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.CA, "tls-ca", "", "PEM `file` with the certificate authorities to trust; plain text by default")
	cmd.Flags().StringVar(&f.Cert, "tls-cert", "", "PEM `file` with this node's certificate; required with --tls-ca")
	cmd.Flags().StringVar(&f.Key, "tls-key", "", "PEM `file` with the key of --tls-cert; required with --tls-ca")
	cmd.Flags().StringVar(&f.Domain, "tls-domain", "", "`domain` in which certificates name their role, as a DNS name such as master.DOMAIN, slave.DOMAIN,\nframework.DOMAIN or operator.DOMAIN; by default a certificate has the roles that it names in the domain meros, or else all")
	cmd.Flags().BoolVar(&f.Insecure, "insecure", false, "allow plain text beyond loopback: anyone who can reach the port can run commands; off by default")
}

// Config is nil when no TLS flag is set.
func (f *TLSFlags) Config() (*tls.Config, error) {
	return connection.ClientTLS(f.files(nil), false, f.loadOnce)
}

// files has the logger that prints warnings, unless log is set.
func (f *TLSFlags) files(log *slog.Logger) pki.Files {
	return pki.Files{CA: f.CA, Cert: f.Cert, Key: f.Key, Domain: f.Domain, Logger: cmp.Or(log, Warnings())}
}

// loadOnce keeps the credentials, so that a command warns of their expiry only once.
func (f *TLSFlags) loadOnce(files pki.Files) (*pki.Credentials, error) {
	if f.Credentials != nil {
		return f.Credentials, nil
	}
	loaded, err := connection.LoadUnexpired(files)
	if err != nil {
		return nil, err
	}
	remindToRenew(os.Stderr, loaded, time.Now())
	f.Credentials = loaded
	return loaded, nil
}

func CheckAddresses(flag string, addresses []string) error {
	for _, a := range addresses {
		if err := CheckAddress(flag, a); err != nil {
			return err
		}
	}
	return nil
}

func CheckAddress(flag, address string) error {
	host, port, err := net.SplitHostPort(address)
	if err != nil || port == "" || strings.ContainsAny(host, " /") {
		return BadFlag(flag, address, "must be HOST:PORT, as in 127.0.0.1:5050")
	}
	if _, err := net.LookupPort("tcp", port); err != nil {
		return BadFlag(flag, address, "must have a port from 0 to 65535")
	}
	return nil
}

// MayDial refuses masters that are plainly beyond loopback, before anything is tried; names are looked at when they are dialed.
func (f *TLSFlags) MayDial(masters []string) error {
	for _, a := range masters {
		if host, _, _ := net.SplitHostPort(a); net.ParseIP(host) != nil {
			if err := MayListen("master", a, f.CA != "" || f.Insecure); err != nil {
				return err
			}
		}
	}
	return nil
}

func (f *TLSFlags) IsSet() bool { return f.CA != "" || f.Cert != "" || f.Key != "" || f.Domain != "" }

// Load reads the files of --tls-ca, --tls-cert and --tls-key. Without a logger it prints warnings.
func (f *TLSFlags) Load(log *slog.Logger) (*pki.Credentials, error) {
	return connection.LoadCredentials(f.files(log))
}

// MayListen refuses plain text beyond loopback.
func MayListen(flag, address string, allowed bool) error {
	host, _, _ := net.SplitHostPort(address)
	if ip := net.ParseIP(host); allowed || host == "localhost" || ip != nil && ip.IsLoopback() {
		return nil
	}
	return BadFlag(flag, address, "plain text is allowed on loopback only; set --tls-ca, --tls-cert and --tls-key, or --insecure")
}

// FrameworkID resolves a framework's id or name. An empty name stays empty.
func FrameworkID(ctx context.Context, c *client.Client, name string) (offer.FrameworkID, error) {
	if name == "" {
		return "", nil
	}
	f, err := c.FindFramework(ctx, name)
	if errors.Is(err, client.ErrNotFound) && strings.HasPrefix(name, "f-") { // the leader forgets frameworks sooner than slaves do
		if h, _ := c.History(ctx, client.HistoryFilter{Framework: offer.FrameworkID(name), Limit: 1}); len(h.Tasks) > 0 {
			return offer.FrameworkID(name), nil
		}
	}
	if errors.Is(err, client.ErrNotFound) && frameworknames.SharesTasks(name) { // a tenant sees its tasks there, but not the framework
		var service struct{ ID offer.FrameworkID }
		if c.Do(ctx, http.MethodGet, "/access/services/"+name, nil, &service) == nil && service.ID != "" {
			return service.ID, nil
		}
	}
	if err != nil {
		return "", WithHint(err, "meros frameworks --all")
	}
	return f.ID, refusePrefix(name, string(f.ID), f.Name)
}

// SlaveID is FrameworkID for slaves.
func SlaveID(ctx context.Context, c *client.Client, name string) (offer.SlaveID, error) {
	if name == "" {
		return "", nil
	}
	s, err := c.FindSlave(ctx, name)
	if err != nil {
		return "", WithHint(err, "meros slaves")
	}
	return s.ID, refusePrefix(name, string(s.ID), s.Hostname)
}

// refusePrefix fails unless typed is an ID or a name. The IDs are counters, so a prefix saves nothing.
func refusePrefix(typed, id, name string) error {
	if strings.EqualFold(typed, id) || strings.EqualFold(typed, name) {
		return nil
	}
	return Usagef("%.200q only abbreviates %s: give the whole ID", typed, id)
}

// WithHint completes the error of a Find method.
func WithHint(err error, lister string) error {
	switch {
	case errors.As(err, new(*client.AmbiguousError)):
		return &UsageError{Err: err}
	case errors.Is(err, client.ErrNotFound):
		return fmt.Errorf("%w (%s lists them)", err, lister)
	}
	return err
}

// ReadSecret reads a file that was just opened, up to a byte more than is allowed, and closes it.
func ReadSecret(f *os.File, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	defer f.Close()
	content, err := io.ReadAll(io.LimitReader(f, offer.MaxSecret+1))
	if err == nil && len(content) == 0 {
		err = errors.New("the file is empty (allowed: a file with content)")
	}
	return content, err
}
