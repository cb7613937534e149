package ca

import (
	"crypto/tls"
	"crypto/x509"
	"path/filepath"
	"time"
)

// A node keeps the certificate before its newest, which a wrong clock may have dated.

// previousFile is like IdentityFile.
const previousFile = "previous.pem"

func validAt(leaf *x509.Certificate, now time.Time) bool {
	return leaf != nil && !now.Before(leaf.NotBefore) && !now.After(leaf.NotAfter)
}

// presented returns the newest certificate, unless only the previous one is valid.
func (m *material) presented() *tls.Certificate {
	now := time.Now()
	if !validAt(m.cert.Leaf, now) && validAt(m.previous.Leaf, now) && m.signerOf(m.previous.Leaf) >= 0 {
		return &m.previous
	}
	return &m.cert
}

// readPrevious ignores a file that is damaged, or from before the node joined again.
func readPrevious(dir string, newest *x509.Certificate) tls.Certificate {
	text, _ := readFile(filepath.Join(dir, previousFile))
	cert, err := tls.X509KeyPair(text, text)
	if err != nil || cert.Leaf.Subject.SerialNumber != newest.Subject.SerialNumber {
		return tls.Certificate{}
	}
	return cert
}

// keepsPrevious reports whether a renewal leaves the previous certificate in place. Otherwise two
// renewals by a wrong clock would push out the only good one.
func (m *material) keepsPrevious(renewed *x509.Certificate) bool {
	soon := min(SubjectOf(renewed).Lifetime/4, time.Hour)
	return m.previous.Leaf != nil && renewed.NotBefore.Sub(m.cert.Leaf.NotBefore).Abs() < soon
}
