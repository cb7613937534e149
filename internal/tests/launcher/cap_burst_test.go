package launcher_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer/access"
)

// Both tenants use the same name, so only the role tells their jobs apart. Each has its own
// instance, so one of the bursts is relayed to the leader.
func TestHTTP_ABurstMeetsTheCapExactly(t *testing.T) {
	t.Parallel()
	policy, err := access.ParsePolicy([]byte(`{"rules": [{"principals": ["admin"], "grant": "admin"},
		{"principals": ["a"], "grant": "tenant", "roles": ["a"], "users": ["a"], "jobs": ["a-*", "shared"]},
		{"principals": ["b"], "grant": "tenant", "roles": ["b"], "users": ["b"], "jobs": ["b-*", "shared"]}],
		"caps": [{"principals": ["a", "b"], "jobs": 10}]}`))
	require.NoError(t, err)
	table, err := access.Compile(policy)
	require.NoError(t, err)
	byHeader := func(r *http.Request) (access.Principal, error) {
		return access.Principal{Name: r.Header.Get("Caller")}, nil
	}
	var instances [2]*launcher.Launcher
	for i := range instances {
		instances[i], err = launcher.New(launcher.Config{Store: store.InCluster(), Core: core.Config{JoinRoles: true},
			Access: &access.Checker{Authorizer: table, Authenticator: access.AuthenticatorFunc(byHeader)}})
		require.NoError(t, err)
	}
	clustertest.Start(t, clustertest.Config{Slaves: len(instances), Setup: func(i int, n *meros.Node) {
		require.NoError(t, n.Register("jobs", instances[i].Serve))
	}})

	for instance, tenant := range []string{"a", "b"} {
		handler := instances[instance].Handler()
		statuses := make([]int, 60)
		var wg sync.WaitGroup
		for i := range statuses {
			wg.Go(func() {
				body := fmt.Sprintf(`{"jobs":[{"id":"%s%d","name":"shared","command":"true","start":"2100-01-01T00:00:00Z"}]}`, tenant, i)
				w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), "POST", "http://localhost/v1/jobs", strings.NewReader(body))
				r.Header.Set("Caller", tenant)
				r.Header.Set("Content-Type", "application/json")
				handler.ServeHTTP(w, r)
				statuses[i] = w.Code
			})
		}
		wg.Wait()

		counts := map[int]int{}
		for _, status := range statuses {
			counts[status]++
		}
		require.Equal(t, map[int]int{http.StatusOK: 10, http.StatusTooManyRequests: 50}, counts, tenant)
	}
}
