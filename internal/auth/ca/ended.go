package ca

import (
	"crypto/x509"
	"sync"
)

// RefuseEnded treats the holders for which ended reports true as revoked, and closes their
// connections. Only a master knows them, from its registry. It calls this again after each change.
func (id *Identity) RefuseEnded(ended func(holder string) bool) {
	id.ended.Store(&ended)
	var closing sync.WaitGroup
	defer closing.Wait() // without the lock; see publish
	id.mu.Lock()
	defer id.mu.Unlock()
	for c := range id.conns {
		if id.hasEnded(c.chains[0][0]) {
			id.disconnect(c, true, &closing)
		}
	}
}

func (id *Identity) hasEnded(cert *x509.Certificate) bool {
	ended := id.ended.Load()
	return ended != nil && (*ended)(cert.Subject.SerialNumber)
}

// ConnectedHolders returns the IDs of the holders that have a connection with this node.
func (id *Identity) ConnectedHolders() map[string]bool {
	id.mu.Lock()
	defer id.mu.Unlock()
	holders := map[string]bool{}
	for c := range id.conns {
		holders[c.chains[0][0].Subject.SerialNumber] = true
	}
	return holders
}
