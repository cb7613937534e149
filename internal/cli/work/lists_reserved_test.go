package work

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

func TestLists_ShowReservations(t *testing.T) {
	t.Parallel()
	list := func(cmd *cobra.Command, answer string) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, answer) }))
		defer server.Close()
		var out strings.Builder
		cmd.SetArgs([]string{"--master", server.URL})
		cmd.SetOut(&out)
		require.NoError(t, cmd.ExecuteContext(t.Context()))
		return out.String()
	}
	require.Regexp(t, `RESERVED\n.* db=cpus:2\n`, list(newSlaves(), `{"slaves":[{"id":"s-1","reserved_resources":{"db":{"cpus":2}}}]}`))
	require.Regexp(t, `RESERVED\ndb .* cpus:2\n`, list(newRoles(), `{"roles":[{"name":"db","reserved":{"cpus":2}}]}`))
	require.NotContains(t, list(newSlaves(), `{"slaves":[{"id":"s-1"}]}`), "RESERVED")
	require.NotContains(t, list(newRoles(), `{"roles":[{"name":"db"}]}`), "RESERVED")
}

func TestRoles_MarkAnExceededLimit(t *testing.T) {
	t.Parallel()
	const answer = `{"roles":[{"name":"a","limit":{"cpus":4,"seats":1},"quota":{"consumed":{"cpus":4,"seats":2}}},
		{"name":"b","limit":{"cpus":4},"quota":{"consumed":{"cpus":4}}}]}`
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, answer) }))
	defer server.Close()
	var out strings.Builder
	cmd := newRoles()
	cmd.SetArgs([]string{"--master", server.URL})
	cmd.SetOut(&out)

	require.NoError(t, cmd.ExecuteContext(t.Context()))
	require.Regexp(t, `\na .* cpus:4;seats:1 \(exceeded: seats:2\) +none\nb .* cpus:4 +none\n`, out.String())
}
