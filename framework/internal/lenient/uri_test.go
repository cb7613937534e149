package lenient

import (
	"net/url"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"
)

// Slaves and admission rules parse the URI, and must find the same path in it.
func FuzzFetchURI(f *testing.F) {
	for _, text := range []string{"/srv/note", "/a b/50%?#.txt", "//host/a", "note", "https://example.org/a%20b"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		switch {
		case !strings.HasPrefix(text, "/"):
			require.Equal(t, text, FetchURI(text))
		case !strings.ContainsFunc(text, unicode.IsControl): // validation refuses those
			u, err := url.Parse(FetchURI(text))
			require.NoError(t, err)
			require.Equal(t, []string{"file", "", text}, []string{u.Scheme, u.Host, u.Path})
		}
	})
}
