package admin

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

func TestRemoval_ANameMayBeginItsOwnID(t *testing.T) {
	t.Parallel()
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			http.Error(w, "the removal has arrived", http.StatusInternalServerError)
		} else if strings.HasPrefix(r.URL.Path, "/service/") {
			http.Error(w, "no", http.StatusForbidden)
		} else {
			fmt.Fprint(w, `{"slaves":[{"id":"s-1","hostname":"s","state":"connected"}],"frameworks":[{"id":"f-1","name":"f"}]}`)
		}
	}))
	defer master.Close()
	for name, command := range map[string]func() *cobra.Command{"s": newGone, "f": newTeardown} {
		for typed, want := range map[string]string{name: "the removal has arrived", name + "-": "only abbreviates"} {
			cmd := command()
			cmd.SetArgs([]string{typed, "--master", master.URL})
			cmd.SetIn(strings.NewReader(""))
			cmd.SetOut(io.Discard)
			cmd.SetErr(io.Discard)
			require.ErrorContains(t, cmd.ExecuteContext(t.Context()), want, typed)
		}
	}
}

func TestReactivate_SaysThatAMachineStaysDown(t *testing.T) {
	t.Parallel()
	for fields, fails := range map[string]bool{
		`"deactivated":true,"taken_down":true`:                true,
		`"deactivated":false`:                                 false,
		`"deactivated":true,"taken_down":true,"drained":true`: false, // a view from before the call
	} {
		master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"slaves":[{"id":"s-1","hostname":"h1","state":"connected",%s}]}`, fields)
		}))
		t.Cleanup(master.Close)
		cmd := newReactivate()
		cmd.SetArgs([]string{"h1", "--master", master.URL})
		cmd.SilenceErrors, cmd.SilenceUsage = true, true

		err := cmd.ExecuteContext(t.Context())
		if fails {
			require.ErrorContains(t, err, "/machine/up", fields)
		} else {
			require.NoError(t, err, fields)
		}
	}
}

func TestDrain_SaysThatASlaveWasNotRemoved(t *testing.T) {
	t.Parallel()
	drain := func(state string, args ...string) error {
		master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"slaves":[{"id":"s-1","hostname":"h1","state":%q,"drained":true}]}`, state)
		}))
		defer master.Close()
		cmd := newDrain()
		cmd.SetArgs(append(args, "h1", "--wait", "--yes", "--master", master.URL))
		cmd.SetOut(io.Discard)
		cmd.SetErr(io.Discard)
		return cmd.ExecuteContext(t.Context())
	}

	require.Regexp(t, "not removed.*meros volumes move .*meros gone s-1", drain("connected", "--gone"))
	require.NoError(t, drain("gone", "--gone"))
	require.NoError(t, drain("connected"))
}
