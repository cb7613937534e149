package registry

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOpen_ExplainsARefusedLogin(t *testing.T) {
	for _, scheme := range []string{"Basic", "Bearer"} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Www-Authenticate", scheme+` realm="http://`+r.Host+`/token"`)
			w.WriteHeader(http.StatusUnauthorized)
		}))
		t.Cleanup(server.Close)
		for user, want := range map[string]string{"": "the slave has no login", "me": "the slave's login"} {
			top, _, err := Open(server.Client(), true, server.Listener.Addr().String()+"/private:1", user, user, 1<<20)
			require.NoError(t, err)
			_, _, _, err = top(t.Context())
			require.ErrorContains(t, err, want, scheme)
			require.ErrorContains(t, err, "--image-credentials")
		}
	}
}
