package main

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/offer/access/pki"
)

// tlsFlags are shared by everything that talks to the cluster.
type tlsFlags struct {
	ca, cert, key string
	domain        string
	insecure      bool
	credentials   *pki.Credentials // nil until they are loaded
}

func (f *tlsFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.ca, "tls-ca", "", "PEM `file` with the certificate authorities to trust; plain text by default")
	cmd.Flags().StringVar(&f.cert, "tls-cert", "", "PEM `file` with this node's certificate; required with --tls-ca")
	cmd.Flags().StringVar(&f.key, "tls-key", "", "PEM `file` with the key of --tls-cert; required with --tls-ca")
	cmd.Flags().StringVar(&f.domain, "tls-domain", "", "`domain` in which certificates name their role, as a DNS name such as master.DOMAIN, slave.DOMAIN,\nframework.DOMAIN or operator.DOMAIN; by default every certificate has every role")
	cmd.Flags().BoolVar(&f.insecure, "insecure", false, "allow plain text beyond loopback: anyone who can reach the port can run commands; off by default")
}

// config is nil when no TLS flag is set.
func (f *tlsFlags) config() (*tls.Config, error) {
	if !f.isSet() {
		return nil, nil
	}
	if f.credentials == nil {
		var err error
		if f.credentials, err = f.load(nil); err != nil {
			return nil, err
		}
	}
	return f.credentials.TLS(), nil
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
