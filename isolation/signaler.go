package isolation

import "github.com/meros-project/meros/offer"

// A Signaler is a Runner that can send any signal to its containers.
type Signaler interface {
	// Signal sends a signal to a running container, and does not block. Of all calls with once for a
	// container, only the first has an effect, even if the slave is restarted between them.
	Signal(container string, signal offer.Signal, once bool)
}
