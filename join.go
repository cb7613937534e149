package meros

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"path/filepath"
	"slices"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
)

func pkiDir(nodeDir string) string { return filepath.Join(nodeDir, "pki") }

func (c Config) hasOwnTLS() bool {
	return c.Credentials != nil || cmp.Or(c.TLS, c.Slave.TLS) != nil || c.TLSDomain != ""
}

// joinsByToken reports whether a Config without its defaults is of a worker that gets its credentials
// in Run. Without a Token that is so only if it has joined before, and knows no other way to the masters.
func (c Config) joinsByToken() bool {
	if !c.NoMaster || c.hasOwnTLS() {
		return false
	}
	if c.Token != "" {
		return true
	}
	return c.Dir != "" && !c.namesMasters() && ca.Exists(pkiDir(c.Dir))
}

func (c Config) namesMasters() bool {
	hasDetector := c.Slave.Detector != nil || c.Framework.Detector != nil
	return hasDetector || len(c.Masters)+len(c.Slave.Masters)+len(c.Framework.Masters) > 0
}

// awaitsJoin reports whether a Config with its defaults is of such a worker, before it has joined.
func (c Config) awaitsJoin() bool { return c.NoMaster && c.TLS == trustNobody }

// validateToken never quotes the token.
func (c Config) validateToken() error {
	if c.Token == "" {
		return nil
	}
	bad := func(allowed string) error {
		return offer.Refuse(offer.ReasonInvalidField, "meros: Config.Token: "+allowed)
	}
	switch token, err := ca.ParseToken(c.Token); {
	case !c.NoMaster:
		return bad("needs NoMaster; a master has a secret, or Credentials from pki.Open")
	case c.hasOwnTLS():
		return bad("must not be set with Credentials, TLS, TLSDomain or Slave.TLS")
	case err != nil:
		return bad("is malformed (allowed: a join token, from CreateToken or from meros token create --join --group slave)")
	case token.Pin == "":
		return bad("is a bearer token (allowed: a join token, from CreateToken with TokenSpec.Join)")
	}
	if err := ca.CheckHosts(append([]string{"localhost"}, c.TLSHosts...)); err != nil { // the worker's own host counts too
		return badField("TLSHosts", c.TLSHosts, err.Error())
	}
	return nil
}

// certifiedAddresses returns the addresses at which others reach a worker, the main one first.
func (c Config) certifiedAddresses() (addresses []string) {
	slaveAddress := cmp.Or(c.Slave.Advertise, c.Slave.Listen)
	if c.Slave.Advertise == "" && c.Slave.Listener != nil {
		slaveAddress = c.Slave.Listener.Addr().String()
	}
	host, _, err := net.SplitHostPort(slaveAddress)
	slaveHasOwnHost := !c.NoSlave && err == nil && host != "" && !net.ParseIP(host).IsUnspecified()

	if c.address() != freePort || !slaveHasOwnHost {
		addresses = append(addresses, c.address())
	}
	if slaveHasOwnHost {
		addresses = append(addresses, slaveAddress)
	}
	return addresses
}

// join gives a worker its credentials. If it has none yet, join waits for a master until ctx ends.
func join(ctx context.Context, n *Node, dir string) error {
	c := n.cfg
	addresses := c.certifiedAddresses()
	cfg := pki.Config{Dir: pkiDir(dir), Token: c.Token, Address: addresses[0], Hosts: slices.Clone(c.TLSHosts), Masters: c.Masters, Logger: c.Logger}
	for _, address := range addresses[1:] {
		host, _, _ := net.SplitHostPort(address)
		cfg.Hosts = append(cfg.Hosts, host)
	}
	if !c.NoSlave {
		cfg.Groups = []string{access.GroupSlave}
	}
	// Refuse a token before it is spent on a certificate with which the node would stop at each start.
	if len(n.registrations()) > 0 && c.Framework.TLS == nil && !ca.Exists(cfg.Dir) {
		cfg.Groups = append(cfg.Groups, access.GroupFramework)
	}

	keys, err := filepath.Abs(cfg.Dir)
	if err == nil {
		c.Credentials, err = pki.Open(ctx, cfg)
	}
	if err != nil {
		return fmt.Errorf("meros: Config.Token: %w", err)
	}
	for _, host := range cfg.Hosts { // Open checks only the main one
		if ca.Of(c.Credentials.TLS()).Leaf().VerifyHostname(host) != nil {
			return fmt.Errorf("meros: the certificate in %s is not for host %s; remove that directory, and start with a valid Config.Token", cfg.Dir, host)
		}
	}

	c = c.withDefaults()
	n.cfgMu.Lock()
	defer n.cfgMu.Unlock()
	n.cfg.Credentials, n.cfg.TLS, n.cfg.TLSDomain = c.Credentials, c.TLS, c.TLSDomain
	n.cfg.Masters = c.Masters
	n.cfg.Slave.Namespace.Hidden = append(slices.Clip(c.Slave.Namespace.Hidden), keys)
	return nil
}
