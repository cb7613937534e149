package apply

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func TestPlace_CountsPorts(t *testing.T) {
	t.Parallel()
	for fields, want := range map[string]string{
		`"requirePorts":true,"portDefinitions":[{"port":80}]`:    "does not fit: no active slave has cpus:1;mem:128;ports:[80-80]",
		`"requirePorts":true,"portDefinitions":[{"port":31000}]`: "would wait: there is room for 1 of 2 x cpus:1;mem:128;ports:[31000-31000]",
		`"portDefinitions":[{"port":0},{"port":0},{"port":0}]`:   "does not fit: no active slave has cpus:1;mem:128 and 3 ports",
		`"portDefinitions":[{"port":80}]`:                        "fits: 2 x cpus:1;mem:128 (constraints and quotas not checked)",
	} {
		def := []byte(`{"id":"/web","cmd":"serve","instances":2,` + fields + `}`)
		each, n := sizeOf(kindApp, def)
		rooms := []*room{{total: size{4, 1024}, free: size{4, 1024}, ports: resource.Ranges{{Begin: 31000, End: 31001}}}}
		require.Equal(t, want, place(rooms, each, portsOf(kindApp, def), n, true).Text)
	}
}

func TestEstimateFit_NeedsASlaveThatCanRunTheApp(t *testing.T) {
	t.Parallel()
	for lacks, want := range map[offer.Abilities]string{0: "fits: 1 x", offer.AbilityDiskIO: "does not fit: it needs " + offer.AbilityDiskIO.String()} {
		slave := client.Slave{ID: "s-1", State: "connected", Resources: client.Amounts{"cpus": 4.0, "mem": 1024.0, "ports": "[31000-31009]"},
			Support: offer.Support{Lacks: lacks}}
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_ = json.NewEncoder(w).Encode(map[string]any{"slaves": []client.Slave{slave}})
		}))
		defer server.Close()
		master, err := client.New(client.Config{Masters: []string{server.Listener.Addr().String()}})
		require.NoError(t, err)
		defer master.Close()
		changes := []Change{{Kind: kindApp, ID: "/db", After: []byte(`{"id":"/db","cmd":"serve","diskIO":{"iops":100}}`)}}
		a := &Applier{defs: []*definition{{kind: kindApp, changes: changes}}}
		require.NoError(t, a.EstimateFit(t.Context(), master))
		require.Contains(t, changes[0].Fit.Text, want)
	}
}
