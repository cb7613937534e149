package cmdutil

import (
	"io"
	"time"

	"github.com/meros-project/meros/internal/api/connection"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/offer/access/pki"
)

// remindToRenew warns of a login that expires soon, after which it could not be renewed.
func remindToRenew(w io.Writer, c *pki.Credentials, now time.Time) {
	leaf := ca.Of(c.TLS()).Leaf()
	if _, due := ca.SubjectOf(leaf).RenewalReminder(leaf.NotAfter, now); due && connection.IsLogin(c.Files().Cert) {
		PrintNotice(w, "warning: your certificate expires at %s; run meros ca renew", leaf.NotAfter.Format(time.RFC3339))
	}
}
