package transport

import "time"

// After all masters restart, every slave needs a handshake at once. A refused slave only comes again,
// so a large cluster's slave marks its hello as patient, and joins a second queue. Other clients give
// up within seconds, and never queue behind it.

const (
	// alpnPatient says that the client waits for longWait. No server selects it, and anyone can send it.
	alpnPatient = "meros-wait/30"
	longWait    = 30 * time.Second

	maxPatientTurns = 24      // of maxTurns
	maxPatient      = 4096    // waiting hellos; further ones count as ordinary
	maxPatientHello = 8 << 10 // bytes; a larger one counts as ordinary
)

// queuePatiently takes a patient turn and then a turn. The newcomer is not pending meanwhile, so the
// Mux goes on accepting.
func (m *Mux) queuePatiently(n *newcomer) (endTurn func(), err error) {
	m.lastPatient.Store(new(time.Now()))
	m.removePending(n)
	expired := time.After(time.Until(n.since.Add(longWait)))
	take := func(turns chan struct{}) bool {
		select {
		case turns <- struct{}{}:
			return true
		case <-n.cut:
		case <-m.done:
		case <-expired:
		}
		return false
	}
	if !take(m.patientTurns) {
		return nil, errBusy
	}
	if !take(m.turns) {
		<-m.patientTurns
		return nil, errBusy
	}
	endTurn = func() {
		<-m.turns
		<-m.patientTurns
	}

	// Only a pending newcomer is cut if it stalls, or closed with the Mux.
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.isClosed() {
		endTurn()
		return nil, errBusy
	}
	n.since = time.Now()
	n.place = m.pending.PushBack(n)
	return endTurn, nil
}
