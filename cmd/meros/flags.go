package main

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/transport"
)

// tlsFlags are shared by everything that talks to the cluster.
type tlsFlags struct {
	ca, cert, key string
	domain        string
	insecure      bool
}

func (f *tlsFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.ca, "tls-ca", "", "PEM `file` with the certificates that the cluster's nodes are signed by; plain text by default")
	cmd.Flags().StringVar(&f.cert, "tls-cert", "", "PEM `file` with this node's certificate; required with --tls-ca")
	cmd.Flags().StringVar(&f.key, "tls-key", "", "PEM `file` with the key of --tls-cert; required with --tls-ca")
	cmd.Flags().StringVar(&f.domain, "tls-domain", "", "`domain` in which certificates say what they are for, by a DNS name as in master.DOMAIN, slave., framework. or\noperator.; by default each is good for everything")
	cmd.Flags().BoolVar(&f.insecure, "insecure", false, "allow plain text beyond loopback: anyone who can reach the port can run commands; off by default")
}

// config is nil when no TLS flag is set.
func (f *tlsFlags) config() (*tls.Config, error) {
	if f.ca == "" && f.cert == "" && f.key == "" && f.domain == "" {
		return nil, nil
	}
	for _, need := range []struct{ name, value string }{{"tls-ca", f.ca}, {"tls-cert", f.cert}, {"tls-key", f.key}} {
		if need.value == "" {
			return nil, badFlag(need.name, "", "must be set: --tls-ca, --tls-cert and --tls-key go together")
		}
	}
	pool, err := f.pool()
	if err != nil {
		return nil, err
	}
	pair, err := tls.LoadX509KeyPair(f.cert, f.key)
	if err != nil {
		return nil, badFlag("tls-cert", f.cert, err.Error())
	}
	return &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: pool, ClientCAs: pool, Certificates: []tls.Certificate{pair},
		ClientAuth: tls.RequireAndVerifyClientCert}, nil
}

// pool loads --tls-ca.
func (f *tlsFlags) pool() (*x509.CertPool, error) {
	pem, err := os.ReadFile(f.ca)
	if err != nil {
		return nil, badFlag("tls-ca", f.ca, err.Error())
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return nil, badFlag("tls-ca", f.ca, "must hold at least one PEM certificate")
	}
	return pool, nil
}

// demand has connections made with the configuration fail where the other side's certificate is for none of the duties, if there is a domain.
func (f *tlsFlags) demand(config *tls.Config, duties ...transport.Duty) {
	if f.domain == "" {
		return
	}
	config.VerifyConnection = func(s tls.ConnectionState) error {
		if !transport.Entitled(&s, f.domain, duties...) {
			return fmt.Errorf("the certificate of %q is not for a %s in --tls-domain %s", s.PeerCertificates[0].Subject.CommonName, duties[0], f.domain)
		}
		return nil
	}
}

func checkAddresses(flag string, addresses []string) error {
	for _, a := range addresses {
		if err := checkAddress(flag, a); err != nil {
			return err
		}
	}
	return nil
}

func checkAddress(flag, address string) error {
	host, port, err := net.SplitHostPort(address)
	if err != nil || port == "" || strings.ContainsAny(host, " /") {
		return badFlag(flag, address, "must be HOST:PORT, as in 127.0.0.1:5050")
	}
	if _, err := net.LookupPort("tcp", port); err != nil {
		return badFlag(flag, address, "must have a port from 0 to 65535")
	}
	return nil
}

// mayDial refuses masters that are plainly beyond loopback, before anything is tried; names are looked at when they are dialed.
func (f *tlsFlags) mayDial(masters []string) error {
	for _, a := range masters {
		if host, _, _ := net.SplitHostPort(a); net.ParseIP(host) != nil {
			if err := mayListen("master", a, f.ca != "" || f.insecure); err != nil {
				return err
			}
		}
	}
	return nil
}
