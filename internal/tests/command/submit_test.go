//go:build integration

package command

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestSubmit_OutlastsALongElection(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	var requests atomic.Int32
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if requests.Add(1) <= 30 { // a client asks five times a second, and by default for five seconds
			http.Error(w, "no master is the leader at the moment", http.StatusServiceUnavailable)
			return
		}
		fmt.Fprint(w, `{"ids": ["late"]}`)
	}))
	defer master.Close()
	out, errs, _ := runMeros(t, "submit", "--master", master.Listener.Addr().String(), "--id", "late", "--", "true")
	require.Equal(t, "late\n", out, errs)
}
