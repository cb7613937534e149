// Package contexts connects a Go program to the cluster that the meros command uses on the same
// machine, for example after meros login. Unlike the rest of the library, it reads the environment.
package contexts

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/api/connection"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer/access/pki"
)

// Connect returns a client for the named context, like the command's flag --context. An empty name
// means the current context, or the one in MEROS_CONTEXT; variables such as MEROS_MASTER and
// MEROS_TOKEN then take precedence, as in docs/cli.md. The caller closes the client. Like the
// command, the client waits for slaves and frameworks after an election; see client.Config.AwaitRecovery.
//
// Connect reads the context's files, but sends no request, prints nothing and writes no file. It
// fails if there is neither a context nor a variable, if the login has expired, or if the masters'
// address is in ZooKeeper. It is safe for concurrent use.
func Connect(name string) (*client.Client, error) {
	flags := flagSet{}
	origin, err := connection.Resolve(name, flags)
	if err != nil {
		return nil, fmt.Errorf("contexts: %w", err)
	}
	if len(flags) == 0 {
		return nil, fmt.Errorf("contexts: %w", whyNoCluster(name))
	}

	c, err := flags.newClient()
	if err != nil {
		if context := cmp.Or(name, origin.Context); context != "" {
			err = fmt.Errorf("context %s: %w", context, err)
		}
		return nil, fmt.Errorf("contexts: %w", err)
	}
	return c, nil
}

// whyNoCluster says what to do if neither a context nor a variable names a cluster.
func whyNoCluster(name string) error {
	const byVariables = "set MEROS_MASTER and, for TLS, MEROS_TLS_CA with MEROS_TOKEN, or with MEROS_TLS_CERT and MEROS_TLS_KEY"

	file, err := connection.LoadContexts()
	if err != nil {
		return err
	}
	noneChosen := name == "" && file.Current == ""
	switch {
	case file.Path == "":
		return fmt.Errorf("no cluster is set: set HOME or MEROS_CONFIG to use a login, or %s", byVariables)
	case noneChosen && len(file.Contexts) > 0:
		names := slices.Sorted(maps.Keys(file.Contexts))
		return fmt.Errorf("%q has no current context: pass a name (it has: %s), or run meros context use NAME", file.Path, strings.Join(names, ", "))
	}
	return fmt.Errorf("no cluster is set in the environment or in %q: run meros login TOKEN, or %s", file.Path, byVariables)
}

// A flagSet holds the values that a command's connection flags would have.
type flagSet map[string]string

func (f flagSet) IsSet(flag string) bool { return f[flag] != "" }

func (f flagSet) Set(flag, value string) error {
	if flag == "insecure" {
		if _, err := strconv.ParseBool(value); err != nil {
			return fmt.Errorf("%.40q (allowed: true or false)", value)
		}
	}
	f[flag] = value
	return nil
}

func (f flagSet) Masters() []string {
	return strings.Split(cmp.Or(f["master"], connection.DefaultMaster), ",")
}

func (f flagSet) newClient() (*client.Client, error) {
	// The command's file:// names a file with a zk:// address. Errors omit the rest, which may hold a password.
	if scheme, _, isURL := strings.Cut(f["master"], "://"); isURL && (scheme == "zk" || scheme == "file") {
		return nil, fmt.Errorf("master is a %s:// address (allowed: HOST:PORT or a URL; "+
			"for ZooKeeper, use client.New with a Detector from zookeeper.NewDetector)", scheme)
	}

	cfg := client.Config{Masters: f.Masters(), TLSDomain: f["tls-domain"]}
	cfg.AwaitRecovery = func(string, time.Duration) {}
	cfg.Insecure, _ = strconv.ParseBool(f["insecure"]) // Set has checked it
	var err error
	if cfg.Token, err = connection.ReadToken(f["token-file"], f[connection.Token]); err != nil {
		return nil, err
	}
	files := pki.Files{CA: f["tls-ca"], Cert: f["tls-cert"], Key: f["tls-key"], Domain: f["tls-domain"]}
	if cfg.TLS, err = connection.ClientTLS(files, cfg.Token != "", connection.LoadUnexpired); err != nil {
		return nil, err
	}
	return client.New(cfg)
}
