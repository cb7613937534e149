package ports

import (
	"net/netip"

	"github.com/meros-project/meros/internal/base/procnet"
)

// Owners finds the user who opened a connection from this network namespace. The zero value is
// ready for use. It is safe for concurrent use.
type Owners struct{ owners procnet.Owners }

// Of returns the id of the user who opened the connection from client to server. It returns false
// if no process of this network namespace holds the client's end.
func (o *Owners) Of(client, server netip.AddrPort) (uid int, ok bool) {
	owner, ok := o.owners.Of(client, server)
	return owner.UID, ok
}
