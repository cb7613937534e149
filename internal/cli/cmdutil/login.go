package cmdutil

import (
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/offer/access/pki"
)

// IsLogin reports whether meros login made a certificate's file.
func IsLogin(cert string) bool {
	return filepath.Base(cert) == ca.IdentityFile && filepath.Base(filepath.Dir(filepath.Dir(cert))) == "credentials"
}

// checkLoginExpiry says how to replace a login that the masters would refuse as expired.
func checkLoginExpiry(c *pki.Credentials, now time.Time) error {
	leaf := ca.Of(c.TLS()).Leaf()
	subject := ca.SubjectOf(leaf)
	if !IsLogin(c.Files().Cert) || !now.After(leaf.NotAfter) || subject.MayRenewExpired() {
		return nil
	}

	at := leaf.NotAfter.Format(time.RFC3339)
	if subject.SSO {
		return fmt.Errorf("your login expired at %s; sign in again: meros login --sso", at)
	}
	return fmt.Errorf("your login expired at %s; get a new token from an admin, and run: meros login TOKEN", at)
}

// remindToRenew warns of a login that expires soon, after which it could not be renewed.
func remindToRenew(w io.Writer, c *pki.Credentials, now time.Time) {
	leaf := ca.Of(c.TLS()).Leaf()
	if _, due := ca.SubjectOf(leaf).RenewalReminder(leaf.NotAfter, now); due && IsLogin(c.Files().Cert) {
		PrintNotice(w, "warning: your certificate expires at %s; run meros ca renew", leaf.NotAfter.Format(time.RFC3339))
	}
}
