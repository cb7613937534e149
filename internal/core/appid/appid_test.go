package appid_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/appid"
)

func TestIDsAreMadeAbsolute(t *testing.T) {
	for _, x := range [][3]string{{"b", "/a", "/a/b"}, {"/b", "/a", "/b"}, {"../c/", "/a/b", "/a/c"}, {"./c", "/", "/c"}, {"/", "/a", "/"}} {
		got, err := appid.Canonical(x[0], x[1])
		require.NoError(t, err)
		require.Equal(t, x[2], got)
	}
	require.Equal(t, "a_b", appid.Safe("/a/b"))
	require.Equal(t, []string{"/a", "/", ""}, []string{appid.Parent("/a/b"), appid.Parent("/a"), appid.Parent("/")})
	require.True(t, appid.Under("/a/b", "/a") && !appid.Under("/ab", "/a") && appid.Under("/a", "/"))
}
