package ca

import (
	"crypto/ecdsa"
	"crypto/x509"
	"path/filepath"
	"slices"
	"time"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// pendingKeyFile has the new key while an expired certificate is being renewed. The masters certify
// only one, so a lost answer must not lose it.
const pendingKeyFile = "pending-key.pem"

// MayRenewExpired reports whether the masters may renew the subject's expired certificate after they
// were off. Masters sign their own, and people ask for a token.
func (s Subject) MayRenewExpired() bool {
	privileged := slices.Contains(s.Groups, access.GroupMaster) || slices.Contains(s.Groups, access.GroupAdmin)
	return IsNode(s.Groups) && !privileged && !s.SSO
}

// VerifyExpired is VerifyClient as of the certificate's last moment, with the present roots and
// revocations. It returns no chains, so that nothing can take the client for an authenticated one.
func (id *Identity) VerifyExpired(presented []*x509.Certificate) error {
	_, err := id.verifyClientAt(presented, presented[0].NotAfter)
	return err
}

func (id *Identity) expired() bool { return time.Now().After(id.Leaf().NotAfter) }

// renewalRequest returns the key and the CSR of a renewal.
func (id *Identity) renewalRequest() (*ecdsa.PrivateKey, []byte, error) {
	if !id.expired() {
		return newRequest()
	}
	id.writing.Lock()
	defer id.writing.Unlock()
	return repeatableRequest(filepath.Join(id.dir, pendingKeyFile))
}

// The codes of ExpiryProblem.
const (
	CodeExpired  = "certificate-expired"
	CodeExpiring = "certificate-expiring"
)

// ExpiryProblem describes a certificate that has expired, or whose renewal is overdue. It returns the
// zero Problem for any other. The caller adds the kind and the subject.
func ExpiryProblem(expires time.Time, lifetime time.Duration, now time.Time) offer.Problem {
	date := expires.UTC().Format(time.RFC3339)
	overdue := expires.Add(-min(lifetime/5, 14*day))
	switch {
	case now.After(expires):
		return offer.Problem{Code: CodeExpired, Since: expires, Message: "has a certificate that expired at " + date,
			Advice: "Check the clocks. Then restart it with a new join token, or replace the files of an outside CA."}
	case now.After(overdue):
		return offer.Problem{Code: CodeExpiring, Since: overdue, Message: "has not renewed its certificate, which expires at " + date,
			Advice: "Start it if it is off, or read in its log why renewals fail. With an outside CA, replace its files."}
	}
	return offer.Problem{}
}

// LeafProblem is ExpiryProblem for a certificate at hand, which may be nil.
func LeafProblem(leaf *x509.Certificate, now time.Time) offer.Problem {
	if leaf == nil {
		return offer.Problem{}
	}
	return ExpiryProblem(leaf.NotAfter, max(SubjectOf(leaf).Lifetime, 0), now)
}

// RenewalReminder reports whether a person should be reminded to renew a certificate, and since
// when. One that lasts for less than a week is meant to run out.
func (s Subject) RenewalReminder(expires, now time.Time) (since time.Time, due bool) {
	since = expires.Add(-min(s.Lifetime/5, 30*day))
	renewedByHand := !IsNode(s.Groups) && s.Lifetime >= 7*day
	return since, renewedByHand && now.After(since) && now.Before(expires)
}
