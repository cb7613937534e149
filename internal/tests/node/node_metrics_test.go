package node_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// awaitMetrics returns a node's metrics once they have all these lines.
func awaitMetrics(t *testing.T, node *meros.Node, lines ...string) (text string) {
	t.Helper()
	handler := node.Metrics()
	for _, line := range lines {
		testenv.Eventually(t, "the metrics have "+line, func() bool {
			w := httptest.NewRecorder()
			handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/anywhere", nil))
			text = w.Body.String()
			require.Equal(t, http.StatusOK, w.Code, text) // a series that comes twice is an error
			return strings.Contains(text, "\n"+line)
		})
	}
	return text
}

func TestNodeMetrics_HaveEveryPartOfASecuredNode(t *testing.T) {
	t.Parallel()
	r := soleReplica(t)
	before := awaitMetrics(t, newNode(t, r.cfg), "go_goroutines ")
	assert.NotContains(t, before, "meros_")

	r.start()
	require.NoError(t, r.node.Register("apps", marathon.Service(marathon.Config{})))
	require.NoError(t, r.node.Register("cron", chronos.Service(chronos.Config{})))
	for _, name := range []string{"site", "database"} {
		kind := controller.Kind[int, int]{Name: name, Reconcile: func(*controller.Object[int, int], *controller.Pass) error { return nil }}
		c, err := controller.New(kind, controller.Config{})
		require.NoError(t, err)
		require.NoError(t, r.node.Register(name, c.Serve))
	}
	awaitMetrics(t, r.node, "go_goroutines ", "meros_tls_certificate_expiry_timestamp_seconds ",
		`meros_master_slaves{state="connected"} 1`, "meros_master_busy_seconds_count ",
		"meros_slave_registered 1", "meros_slave_busy_seconds_count ",
		`meros_launcher_leading{launcher="words"} 1`,
		`marathon_leadership_elected{framework="apps"} 1`, `chronos_leadership_elected{framework="cron"} 1`,
		`controller_leading{framework="site"} 1`, `controller_leading{framework="database"} 1`)

	// A Prometheus that scrapes the frameworks' own routes must not get them from the master too.
	status, masters := r.get("/metrics", r.token(adminToken))
	require.Equal(t, http.StatusOK, status)
	assert.NotContains(t, masters, "marathon_")

	awaitMetrics(t, r.stop().node, "meros_master_leading 0")
}
