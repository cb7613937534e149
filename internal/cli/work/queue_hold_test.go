package work

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestQueue_MentionsTheHold(t *testing.T) {
	t.Parallel()
	for code, mentioned := range map[string]bool{"cluster-on-hold": true, "guarantee-held": false} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"demands":[],"problems":[{"code":%q}]}`, code)
		}))
		t.Cleanup(server.Close)

		var out strings.Builder
		cmd := newQueue()
		cmd.SetArgs([]string{"--master", server.URL})
		cmd.SetOut(&out)
		cmd.SetErr(&out)
		require.NoError(t, cmd.ExecuteContext(t.Context()))
		require.Equal(t, mentioned, strings.Contains(out.String(), "the cluster is on hold"), out.String())
	}
}
