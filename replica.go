package meros

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/auth/replica"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave"
)

const maxReplicas = 9

func (c Config) isReplica() bool { return c.Secret != "" || c.SecretFile != "" }

// badSecret is badField without the value.
func badSecret(allowed string) error {
	return offer.Refuse(offer.ReasonInvalidField, "meros: Config.Secret or SecretFile: "+allowed)
}

// validateReplica checks a configuration that has a secret and no defaults yet.
func (c Config) validateReplica() error {
	ownTLS := cmp.Or(c.TLS, c.Master.TLS, c.Slave.TLS) != nil || c.TLSDomain != ""
	outsideCA := c.Credentials != nil && !ca.Of(c.Credentials.TLS()).BuiltIn()
	ownMembership := c.Raft.Join || c.Raft.Meet || len(c.Raft.Bootstrap) > 0
	switch {
	case c.Secret != "" && c.SecretFile != "":
		return badSecret("set only one of them")
	case c.NoMaster:
		return badSecret("must not be set with NoMaster: a worker joins with a token from CreateToken")
	case ownTLS || outsideCA:
		return badSecret("must not be set with TLS, TLSDomain or the Credentials of an outside authority: replicas use the built-in one")
	case !c.usesRaft() || ownMembership || c.Raft.NodeID != "":
		return badSecret("must not be set with Master.Election, or with Join, Meet, Bootstrap or NodeID in Raft: replicas manage their membership")
	case c.Dir == "" && c.Raft.Dir == "":
		return badField("Dir", "", "is required with a secret")
	case len(c.Masters) == 0 || len(c.Masters) > maxReplicas:
		return badField("Masters", c.Masters, fmt.Sprintf("must list the 1 to %d replicas that share the secret", maxReplicas))
	}
	for i, name := range c.Masters {
		if err := ca.CheckAddress(name); err != nil {
			return badField(fmt.Sprintf("Masters[%d]", i), name, err.Error())
		}
	}
	if err := ca.CheckHosts(append([]string{"localhost"}, c.TLSHosts...)); err != nil { // the replica's own host counts too
		return badField("TLSHosts", c.TLSHosts, err.Error())
	}
	for i, name := range c.FormerMasters {
		if err := ca.CheckAddress(name); err != nil {
			return badField(fmt.Sprintf("FormerMasters[%d]", i), name, err.Error())
		}
	}
	if !slices.Contains(c.Masters, c.withDefaults().address()) {
		return badField("Advertise", c.Advertise, fmt.Sprintf("must be one of Masters %q; it may be empty if exactly one of them has this machine's host name", c.Masters))
	}
	if c.Secret == "" {
		return nil
	}
	_, err := c.secrets()
	return err
}

func (c Config) secrets() ([]string, error) {
	if c.SecretFile != "" {
		secrets, err := replica.ReadSecrets(c.SecretFile)
		if err != nil {
			return nil, badField("SecretFile", c.SecretFile, err.Error())
		}
		return secrets, nil
	}
	secrets, err := replica.ParseSecrets(c.Secret)
	if err != nil {
		return nil, offer.Refuse(offer.ReasonInvalidField, "meros: Config.Secret: "+err.Error())
	}
	return secrets, nil
}

func (c Config) withReplicaDefaults() Config {
	if c.Advertise == "" && !slices.Contains(c.Masters, c.Listen) {
		hostname, _ := os.Hostname() // without one, validation asks for Advertise
		c.Advertise = replica.NameOf(hostname, c.Masters)
	}
	c.Listen = cmp.Or(c.Listen, replica.ListenAddress(c.Advertise))
	// Until Run has the credentials, the node trusts nobody and sends nothing in plain text.
	c.TLS = &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: x509.NewCertPool(), ClientCAs: x509.NewCertPool()}
	return c
}

// replicaSlave names a replica's slave, and hides the secret and the keys from its tasks.
func (c Config) replicaSlave(s slave.Config) slave.Config {
	if s.Hostname == "" && s.PreferredHostname == "" {
		s.PreferredHostname, _, _ = net.SplitHostPort(c.address())
		// Only the first replica may have run alone on another machine. Elsewhere, another machine's
		// slave is a copy of that one.
		if slices.Index(c.Masters, c.address()) > 0 && !foundingSettings(c).HasMoved() {
			s.Hostname, _ = os.Hostname()
		}
	}
	var private []string
	if c.SecretFile != "" {
		private = append(private, secretMount(c.SecretFile))
	}
	if c.RestoreKeyFile != "" {
		private = append(private, secretMount(c.RestoreKeyFile))
	}
	if c.Credentials != nil {
		private = append(private, filepath.Dir(c.Credentials.Files().Key))
	}
	for _, path := range private {
		path, err := filepath.Abs(path)
		covers := func(hidden string) bool { return strings.HasPrefix(path, hidden+string(filepath.Separator)) }
		if err == nil && !slices.ContainsFunc(s.Namespace.Hidden, covers) {
			s.Namespace.Hidden = append(slices.Clip(s.Namespace.Hidden), path)
		}
	}
	return s
}

// secretMount returns the path that hides a secret. That is the whole of a Kubernetes volume, in
// which a changed secret appears under a new path.
func secretMount(file string) string {
	dir := filepath.Dir(file)
	if _, err := os.Lstat(filepath.Join(dir, "..data")); err == nil {
		return dir
	}
	return file
}
