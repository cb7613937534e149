package credentials

import (
	"net/http"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer/access"
)

// RenewalGrace is the running time after an absence in which expired certificates are renewed.
const RenewalGrace = 24 * time.Hour

// renewsExpired reports whether a request asks to renew the expired certificate with which it came.
// Its caller is anonymous, and nothing about that certificate has been verified but that it has the key.
func (s *Service) renewsExpired(r *http.Request) bool {
	renews := r.Method == http.MethodPost && r.URL.Path == ca.RenewPath
	direct := s.env.OnOwnPort(r) && r.TLS != nil
	if !renews || !direct || transport.Known(r.TLS) {
		return false
	}
	return len(r.TLS.PeerCertificates) > 0 && time.Now().After(r.TLS.PeerCertificates[0].NotAfter)
}

// graceCovers reports whether this leader would renew the expired certificate of a holder that is not
// revoked.
func (s *Service) graceCovers(h ca.Holder) bool {
	clock := s.env.Clock()
	return clock != nil && !h.Ended && h.MayRenewExpired() && clock.InGrace(h.Expires)
}

// renewExpired certifies one new key for a slave or framework whose certificate has expired because
// all masters were off. A request whose answer was lost may be repeated with the same key.
func (s *Service) renewExpired(r *http.Request, in ca.Request) (answer ca.Response, err error) {
	clock := s.env.Clock()
	if clock == nil {
		return answer, s.env.NotLeading()
	}
	state, _, err := s.Authority()
	if err != nil {
		return answer, err
	}
	leaf := r.TLS.PeerCertificates[0]
	refuse := func(why string) (ca.Response, error) {
		access.Log(r.Context(), "", access.Object{}, access.Unauthenticated)
		return ca.Response{}, Unauthenticated("the certificate expired at %s, and cannot be renewed: %s; join again with a new token",
			leaf.NotAfter.Format(time.RFC3339), why)
	}
	if err := s.env.Identity.VerifyExpired(r.TLS.PeerCertificates); err != nil {
		return refuse(err.Error())
	}
	csr, err := ParseCSR(in.CSR)
	if err != nil {
		return answer, err
	}
	subject := ca.SubjectOf(leaf)
	exchange := ca.Fingerprint(slices.Concat(leaf.RawTBSCertificate, csr.RawSubjectPublicKeyInfo))
	_, revoked := state.Revoked[subject.ID]
	var earlier ca.Holder
	it := items.Get(s.env.Items.Current(), items.HolderKind, subject.ID, &earlier)
	switch {
	case !subject.MayRenewExpired():
		return refuse("it is not a slave's or a framework's")
	case !clock.InGrace(leaf.NotAfter):
		return refuse("no grace after an absence of the masters covers it")
	case it == nil || earlier.Ended || revoked:
		return refuse("its holder was removed")
	case !earlier.Expires.Equal(leaf.NotAfter) && earlier.Exchange != exchange:
		return refuse("it has been renewed before")
	}
	answer, h, err := s.Issue(state, subject, csr)
	if err != nil {
		return ca.Response{}, err
	}
	h.Succeed(earlier)
	h.Exchange = exchange
	if err := s.env.Items.Change(r.Context(), items.Put(items.HolderKind, h.ID, it.Version, h)); err != nil {
		return ca.Response{}, err
	}
	access.Log(r.Context(), "", access.Object{Name: CertificatePrefix + h.ID}, access.Allowed)
	s.env.Log.Info("renewed a certificate that expired while the masters were off", "certificate", h.ID, "principal", h.Principal, "remote", r.RemoteAddr)
	return answer, nil
}
