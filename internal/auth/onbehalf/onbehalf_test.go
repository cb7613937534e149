package onbehalf_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/auth/onbehalf"
	"github.com/meros-project/meros/offer/access"
)

func TestPrincipal_IsBelievedOnlyFromAServer(t *testing.T) {
	alice := access.Principal{Name: "alice", Groups: []string{"team"}}
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	r.Header.Set("Authorization", "Bearer secret")
	onbehalf.Mark(r, alice)
	require.Empty(t, r.Header.Get("Authorization"))

	for group, believed := range map[string]bool{"master": true, "local": true, "certified": true, "admin": false, "slave": false} {
		p, acting, err := onbehalf.Principal(r, access.Principal{Groups: []string{group}}, "")
		require.Equal(t, believed, err == nil, group)
		require.Equal(t, believed, acting, group)
		require.Equal(t, believed, p.Name == "alice", group)
	}
	for _, header := range []string{"e30", "v1.e30!", "v1.W10"} { // {} without a version, bad base64, []
		r.Header.Set("Meros-Acting-For", header)
		_, acting, err := onbehalf.Principal(r, access.Principal{Name: "marathon"}, "marathon")
		require.ErrorContains(t, err, "malformed", header)
		require.False(t, acting)
	}
}

func FuzzPrincipal(f *testing.F) {
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	onbehalf.Mark(r, access.Principal{Name: "alice", Groups: []string{"a"}})
	f.Add(r.Header.Get("Meros-Acting-For"))
	f.Add("v1.")
	f.Fuzz(func(t *testing.T, header string) {
		r := &http.Request{Header: http.Header{"Meros-Acting-For": {header}}}
		_, acting, _ := onbehalf.Principal(r, access.Principal{Name: "bob", Groups: []string{access.GroupOperator}}, "marathon")
		require.False(t, acting)
		_, acting, err := onbehalf.Principal(r, access.Principal{Name: "marathon"}, "marathon")
		require.Equal(t, header != "", acting || err != nil)
	})
}
