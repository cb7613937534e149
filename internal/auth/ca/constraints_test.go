package ca

import (
	"crypto/x509"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Permits agrees with what a TLS client would decide, also after a rotation.
func TestNameConstraints(t *testing.T) {
	seal, now := NewSeal(), time.Now()
	for _, c := range []struct{ permitted, accepted, refused []string }{
		{[]string{"Example.com", "10.0.0.0/8"}, []string{"example.com", "a.example.com", "10.1.2.3"}, []string{"badexample.com", "11.0.0.1", "::1"}},
		{[]string{"example.com"}, []string{"a.example.com"}, []string{"10.0.0.1", "::1"}},
		{[]string{"10.0.0.1"}, []string{"10.0.0.1"}, []string{"example.com", "10.0.0.2"}},
	} {
		state, err := State{}.rotate(seal, now, c.permitted)
		require.NoError(t, err)
		state, err = state.Rotate(seal, now)
		require.NoError(t, err)
		roots, _ := state.Authorities()
		pool := x509.NewCertPool()
		pool.AddCert(roots[1])
		for _, host := range slices.Concat(c.accepted, c.refused) {
			cert, _, err := selfSign(state, seal, Subject{Principal: "slave", Groups: []string{"slave", "team-a"}, Hosts: []string{host}, Lifetime: time.Hour}, now)
			require.NoError(t, err)
			assert.Equal(t, []string{"slave", "team-a"}, SubjectOf(cert.Leaf).Groups)
			_, err = cert.Leaf.Verify(x509.VerifyOptions{Roots: pool})
			want := slices.Contains(c.accepted, host)
			assert.Equal(t, want, err == nil, "%s: %v", host, err)
			assert.Equal(t, want, state.Permits([]string{host}) == nil, host)
		}
	}
	_, err := State{}.rotate(seal, now, []string{"10.0.0.0/99"})
	assert.ErrorContains(t, err, `permitted host "10.0.0.0/99"`)
}
