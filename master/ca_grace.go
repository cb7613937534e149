package master

import (
	"net/http"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer/access"
)

// renewsExpired reports whether a request asks to renew the expired certificate with which it came.
// Its caller is anonymous, and nothing about that certificate has been verified but that it has the key.
func renewsExpired(r *http.Request) bool {
	renews := r.Method == http.MethodPost && r.URL.Path == ca.RenewPath
	direct := r.Context().Value(ownPortKey{}) != nil && r.TLS != nil
	if !renews || !direct || transport.Known(r.TLS) {
		return false
	}
	return len(r.TLS.PeerCertificates) > 0 && time.Now().After(r.TLS.PeerCertificates[0].NotAfter)
}

// graceCovers reports whether this leader would renew the expired certificate of a holder that is not
// revoked.
func (m *Master) graceCovers(h ca.Holder) bool {
	ep := m.current.Load()
	return ep != nil && !h.Ended && h.MayRenewExpired() && ep.running.inGrace(h.Expires)
}

// renewExpired certifies one new key for a slave or framework whose certificate has expired because
// all masters were off. A request whose answer was lost may be repeated with the same key.
func (m *Master) renewExpired(r *http.Request, in ca.Request) (answer ca.Response, err error) {
	ep := m.current.Load()
	if ep == nil {
		return answer, m.notLeading()
	}
	state, _, err := m.authority()
	if err != nil {
		return answer, err
	}
	leaf := r.TLS.PeerCertificates[0]
	refuse := func(why string) (ca.Response, error) {
		access.Log(r.Context(), "", access.Object{}, access.Unauthenticated)
		return ca.Response{}, unauthenticated("the certificate expired at %s, and cannot be renewed: %s; join again with a new token",
			leaf.NotAfter.Format(time.RFC3339), why)
	}
	if err := m.pki.identity.VerifyExpired(r.TLS.PeerCertificates); err != nil {
		return refuse(err.Error())
	}
	csr, err := parseCSR(in.CSR)
	if err != nil {
		return answer, err
	}
	subject := ca.SubjectOf(leaf)
	exchange := ca.Fingerprint(slices.Concat(leaf.RawTBSCertificate, csr.RawSubjectPublicKeyInfo))
	_, revoked := state.Revoked[subject.ID]
	var earlier ca.Holder
	it := items.Get(m.items.Current(), items.HolderKind, subject.ID, &earlier)
	switch {
	case !subject.MayRenewExpired():
		return refuse("it is not a slave's or a framework's")
	case !ep.running.inGrace(leaf.NotAfter):
		return refuse("no grace after an absence of the masters covers it")
	case it == nil || earlier.Ended || revoked:
		return refuse("its holder was removed")
	case !earlier.Expires.Equal(leaf.NotAfter) && earlier.Exchange != exchange:
		return refuse("it has been renewed before")
	}
	answer, h, err := m.issue(state, subject, csr)
	if err != nil {
		return ca.Response{}, err
	}
	h.Succeed(earlier)
	h.Exchange = exchange
	if err := m.items.Change(r.Context(), items.Put(items.HolderKind, h.ID, it.Version, h)); err != nil {
		return ca.Response{}, err
	}
	access.Log(r.Context(), "", access.Object{Name: certificateCredential + h.ID}, access.Allowed)
	m.log.Info("renewed a certificate that expired while the masters were off", "certificate", h.ID, "principal", h.Principal, "remote", r.RemoteAddr)
	return answer, nil
}
