package admin

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// runAtEmptyMaster also reports whether the command has sent a change.
func runAtEmptyMaster(t *testing.T, cmd *cobra.Command, stdin string, args ...string) (changed bool, err error) {
	var sent atomic.Bool
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sent.CompareAndSwap(false, r.Method != http.MethodGet)
		fmt.Fprint(w, "{}")
	}))
	t.Cleanup(master.Close)
	cmd.SetArgs(append(args, "--master", master.URL))
	cmd.SetIn(strings.NewReader(stdin))
	cmd.SetOut(io.Discard)
	cmd.SetErr(io.Discard)
	err = cmd.ExecuteContext(t.Context())
	return sent.Load(), err
}

func TestSecretSet_RefusesAccidents(t *testing.T) {
	for value, want := range map[string]string{"\xff\xfea\x00": "UTF-16", "a \r\n": "blank", "a\r\n\r\n": "empty line"} {
		changed, err := runAtEmptyMaster(t, newSecretSet(), value, "db")
		assert.ErrorContains(t, err, want)
		assert.False(t, changed)

		changed, err = runAtEmptyMaster(t, newSecretSet(), value, "db", "--exact")
		require.NoError(t, err)
		require.True(t, changed)
	}
	for _, value := range []string{"a b\n", "a\nb\n", "a\nb \n\n", "\x80 "} {
		changed, err := runAtEmptyMaster(t, newSecretSet(), value, "db")
		require.NoError(t, err, "%q", value)
		require.True(t, changed)
	}
}
