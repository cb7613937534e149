package admin

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer/access/pki"
)

func TestLockedOut(t *testing.T) {
	status := pki.Status{Authorities: []pki.Authority{{Fingerprint: "old"}, {Fingerprint: "new"}}, Certificates: []pki.Certificate{
		{Issuer: "old", DepartedSlave: "s-1", Address: "w1:5051"},
		{Issuer: "new", DepartedSlave: "s-2"},
		{Issuer: "old", Principal: "slave", Ended: true},
		{Issuer: "old", Principal: "alice"},
	}}
	require.Equal(t, "alice, slave s-1 w1:5051", lockedOut(status))
	status.Certificates = slices.Repeat(status.Certificates, 15)
	require.Regexp(t, "w1:5051, and 10 more$", lockedOut(status))
}
