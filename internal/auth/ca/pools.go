package ca

import (
	"crypto/tls"
	"crypto/x509"
	"runtime"
	"sync"
	"weak"
)

// Programs hand their credentials to Meros as a *tls.Config, whose roots are a fixed pool. To follow
// a rotation, listeners and dialers must find the Identity that made that pool.
//
// poolOwners maps a weak.Pointer[x509.CertPool] to its weak.Pointer[Identity]. An entry is visible
// only to holders of the pool and ends with it, so clusters in one process share no state.
var poolOwners sync.Map

// newPool returns a pool of the roots that Of traces back to id.
func (id *Identity) newPool(roots []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, root := range roots {
		pool.AddCert(root)
	}
	key := weak.Make(pool)
	poolOwners.Store(key, weak.Make(id))
	runtime.AddCleanup(pool, func(key weak.Pointer[x509.CertPool]) { poolOwners.Delete(key) }, key)
	return pool
}

// Of returns the Identity whose TLS method made cfg or the original of cfg, or nil. A configuration
// that only borrows an Identity's roots, and checks no revocations, has no Identity.
func Of(cfg *tls.Config) *Identity {
	if cfg == nil || cfg.VerifyConnection == nil {
		return nil
	}
	for _, pool := range []*x509.CertPool{cfg.RootCAs, cfg.ClientCAs} {
		if owner, ok := poolOwners.Load(weak.Make(pool)); ok {
			return owner.(weak.Pointer[Identity]).Value()
		}
	}
	return nil
}
