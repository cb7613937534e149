package work

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestSubmit_WarnsAboveALimit(t *testing.T) {
	t.Setenv("MEROS_CONFIG", filepath.Join(t.TempDir(), "none"))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/roles" {
			fmt.Fprint(w, `{"roles": [{"name": "eng", "limit": {"cpus": 4}}, {"name": "eng/ci", "limit": {"mem": 64}}]}`)
		} else {
			fmt.Fprint(w, `{"ids": ["j"], "default_role": "eng/web"}`)
		}
	}))
	defer server.Close()

	for flags, want := range map[string]string{
		"--role eng/web --cpus 5":           "needs cpus:5, and role eng is limited to 4",
		"--cpus 5":                          "role eng is limited",
		"--role eng/web --cpus 3 --count 2": "needs cpus:6",
		"--role eng/ci --mem 128":           "role eng/ci is limited to 64",
		"--role eng/web --cpus 4":           "",
		"--role engine --cpus 5":            "",
	} {
		var out strings.Builder
		cmd := newSubmit()
		cmd.SetArgs(append(strings.Fields(flags), "--master", server.URL, "--", "true"))
		cmd.SetOut(&out)
		cmd.SetErr(&out)
		require.NoError(t, cmd.ExecuteContext(t.Context()))
		assert.Contains(t, out.String(), want, flags)
		assert.Equal(t, want != "", strings.Contains(out.String(), "is limited"), flags)
	}
}
