package work

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestSubmit_WarnsAboveALimit(t *testing.T) {
	t.Setenv("MEROS_CONFIG", filepath.Join(t.TempDir(), "none"))
	var ended atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/roles":
			fmt.Fprint(w, `{"roles": [{"name": "eng", "limit": {"cpus": 4}}, {"name": "eng/ci", "limit": {"mem": 64}}]}`)
		case strings.HasSuffix(r.URL.Path, "/jobs/j") && ended.Load():
			fmt.Fprint(w, `{"id": "j", "state": "succeeded"}`)
		default:
			fmt.Fprint(w, `{"ids": ["j"], "default_role": "eng/web"}`)
		}
	}))
	defer server.Close()

	submit := func(flags string) string {
		var out strings.Builder
		cmd := newSubmit()
		cmd.SetArgs(append(strings.Fields(flags), "--master", server.URL, "--", "true"))
		cmd.SetOut(&out)
		cmd.SetErr(&out)
		require.NoError(t, cmd.ExecuteContext(t.Context()))
		return out.String()
	}

	for flags, want := range map[string]string{
		"--role eng/web --cpus 5":           "needs cpus:5, and role eng is limited to 4",
		"--cpus 5":                          "role eng is limited",
		"--role eng/web --cpus 3 --count 2": "needs cpus:6",
		"--role eng/ci --mem 128":           "role eng/ci is limited to 64",
		"--role eng/ci --cpus 5 --mem 128":  "role eng is limited to 4; it needs mem:128, and role eng/ci is limited to 64",
		"--role eng/web --cpus 4":           "",
		"--role engine --cpus 5":            "",
	} {
		out := submit(flags)
		assert.Contains(t, out, want, flags)
		assert.Equal(t, want != "", strings.Contains(out, "is limited"), flags)
	}

	ended.Store(true)
	assert.NotContains(t, submit("--id j --cpus 5"), "warning", "a repeated submission runs nothing")
}
