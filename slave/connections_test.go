package slave

import (
	"net"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/offer/access"
)

func TestCaps_Connections(t *testing.T) {
	t.Parallel()
	policy, err := access.Compile(&access.Policy{Rules: []access.Rule{{Principals: []string{"root"}, Grant: "admin"},
		{Principals: []string{"ann", "bob"}, Grant: "tenant"}}, Caps: []access.Cap{{Principals: []string{"*"}, Connections: 1}}})
	require.NoError(t, err)
	network := memtransport.New()
	newMaster(t, network, "master:5050", 1)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s := startSlave(t, Config{WorkDir: workDir(t), Masters: []string{"master:5050"}, Network: network, Listener: ln, Authorizer: policy,
		Authenticator: access.AuthenticatorFunc(func(r *http.Request) (access.Principal, error) { return access.Principal{Name: r.URL.RawQuery}, nil })})
	<-s.Ready()
	var statuses []int
	for _, who := range []string{"ann", "ann", "bob", "root", "root"} {
		client := &http.Transport{}
		defer client.CloseIdleConnections()
		answer, err := (&http.Client{Transport: client}).Head("http://" + ln.Addr().String() + "/version?" + who)
		require.NoError(t, err)
		require.NoError(t, answer.Body.Close())
		statuses = append(statuses, answer.StatusCode)
	}
	require.Equal(t, []int{200, 429, 200, 200, 200}, statuses)
}
