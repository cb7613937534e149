package slurm

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestSacctmgr_ListsOnlyUsableAccounts(t *testing.T) {
	t.Setenv("MEROS_CONFIG", filepath.Join(t.TempDir(), "none"))
	for whoami, want := range map[string]string{
		`{"name": "admin"}`: "ours\ntheirs\n",
		`{"name": "ann", "default_role": "ours", "roles": ["ours", "idle", "*"]}`: "idle\nours\n",
		`{"name": "guest", "roles": []}`:                                          "",
	} {
		answers := map[string]string{"/access/whoami": whoami, "/roles": `{"roles": [{"name": "ours"}, {"name": "theirs"}]}`}
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, answers[r.URL.Path]) }))
		t.Setenv("MEROS_MASTER", server.Listener.Addr().String())
		assert.Equal(t, want, runLine("sacctmgr -nP list account"), whoami)
		assert.Equal(t, want, runLine("sshare -nP -o Account"), whoami)
		server.Close()
	}
}
