//go:build integration

package principals

import (
	"context"
	"encoding/json"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/service"
	"github.com/meros-project/meros/internal/auth/taskcred"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer/access"
)

// serveAsShop runs a framework whose API answers with the headers that it gets. It returns the API's path.
func (h *host) serveAsShop(c *client.Client) string {
	_, socket, token := h.launch("shop")
	h.t.Setenv(taskcred.SocketVariable, socket)
	h.t.Setenv(taskcred.TokenVariable, token)
	ended := make(chan error, 1)
	go func() {
		ended <- service.RunAsTask(h.t.Context(), framework.Config{Name: "inner"}, func(ctx context.Context, env service.Env) error {
			env.Handle(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Content-Type", "text/html")
				w.Header().Set("Set-Cookie", "a=b")
				_ = json.NewEncoder(w).Encode(r.Header)
			}))
			return framework.Run(ctx, env.Framework, framework.Funcs{})
		})
	}()
	h.t.Cleanup(func() { require.NoError(h.t, <-ended) })
	var path string
	testenv.Eventually(h.t, "the API answers", func() bool {
		f, err := c.FindFramework(h.t.Context(), "inner")
		path = "/frameworks/" + string(f.ID) + "/api/headers"
		return err == nil && c.Do(h.t.Context(), http.MethodPost, path, "body", nil) == nil
	})
	return path
}

func TestRunAsTask_LeaderChecksCallers(t *testing.T) {
	h := start(t, true)
	h.subscribe(h.join("launcher", "framework").TLS())
	p, shop := access.Initial(), []string{"shop"}
	p.Rules = append(p.Rules,
		access.Rule{Principals: []string{"group:shop"}, Grant: "tenant", Roles: shop, TaskPrincipals: shop, Objects: []string{"inner/*"}},
		access.Rule{Principals: []string{"group:guests"}, Grant: "tenant", Roles: []string{"guests"}, Objects: []string{"inner/guests-*"}},
		access.Rule{Principals: []string{"group:other"}, Grant: "tenant", Roles: []string{"other"}},
		access.Rule{Principals: []string{"launcher"}, Actions: []access.Action{access.UsePrincipal}, TaskPrincipals: shop})
	require.NoError(t, h.Node(0).Master().SetPolicy(t.Context(), p))
	operator, err := client.New(client.Config{Masters: h.Masters(), TLS: h.join("olga", "operator").TLS()})
	require.NoError(t, err)
	defer operator.Close()
	path := h.serveAsShop(operator)

	member := h.join("alice", "shop").TLS()
	require.NoError(t, h.post(member, path, nil))
	require.ErrorContains(t, h.post(h.join("bob", "other").TLS(), path, nil), "not allowed service.use")
	require.ErrorContains(t, h.post(h.join("carol", "guests").TLS(), path, nil), "not allowed principal.use")

	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, path, nil)
	require.NoError(t, err)
	request.Header.Set("Cookie", "session=secret")
	answer, err := operator.RoundTrip(request)
	require.NoError(t, err)
	defer answer.Body.Close()
	var received http.Header
	require.NoError(t, json.NewDecoder(answer.Body).Decode(&received))
	received.Del("User-Agent")
	require.Empty(t, received)
	require.Empty(t, answer.Cookies())
	require.Contains(t, answer.Header.Get("Content-Type"), "text/plain")
	require.ErrorContains(t, operator.Do(t.Context(), http.MethodGet, path+"?jsonp=f", nil, nil), "jsonp: is not allowed")

	h.Crash(0)
	h.Restart(0)
	testenv.Eventually(t, "the next leader serves the API", func() bool { return h.post(member, path, nil) == nil })
}

func TestRunAsTask_WithoutTLS(t *testing.T) {
	h := start(t, false)
	h.subscribe(nil)
	c, err := client.New(client.Config{Masters: h.Masters()})
	require.NoError(t, err)
	defer c.Close()
	h.serveAsShop(c)
}
