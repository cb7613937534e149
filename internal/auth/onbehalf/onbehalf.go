// Package onbehalf passes a caller's principal on with a request that a node forwards for it.
package onbehalf

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"net/http"
	"strings"

	"github.com/meros-project/meros/offer/access"
)

const actingHeader = "Meros-Acting-For"

// Mark marks an outgoing request as made on behalf of p, and removes its Authorization header. A
// server accepts this only from a master, from another instance of itself, or on plain loopback.
func Mark(out *http.Request, p access.Principal) {
	text, _ := json.Marshal(p) // fails only for a year beyond 9999, and then the header is refused
	out.Header.Set(actingHeader, "v1."+base64.RawURLEncoding.EncodeToString(text))
	out.Header.Del("Authorization")
}

// Principal returns the principal that Mark put in a request, if there is one. Peer is the sender
// according to the connection, and self is the server's own principal, if its instances pass requests
// on to each other. It returns an error if peer may not act for others.
func Principal(r *http.Request, peer access.Principal, self string) (p access.Principal, acting bool, err error) {
	header := r.Header.Get(actingHeader)
	if header == "" {
		return access.Principal{}, false, nil
	}
	if !peer.In(access.GroupMaster) && !peer.In(access.GroupLocal) && !peer.HasEveryRole() && (self == "" || peer.Name != self) {
		return access.Principal{}, false, errors.New("the header " + actingHeader + " is accepted only from a master")
	}
	encoded, ok := strings.CutPrefix(header, "v1.")
	text, err := base64.RawURLEncoding.DecodeString(encoded)
	if !ok || err != nil || json.Unmarshal(text, &p) != nil {
		return access.Principal{}, false, errors.New("the header " + actingHeader + " is malformed")
	}
	return p, true, nil
}
