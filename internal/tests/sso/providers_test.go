//go:build integration

package sso

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"regexp"
	"strings"

	"github.com/stretchr/testify/require"
	"github.com/zitadel/oidc/v3/example/server/exampleop"
	"github.com/zitadel/oidc/v3/example/server/storage"
	"github.com/zitadel/oidc/v3/pkg/oidc"
	"github.com/zitadel/oidc/v3/pkg/op"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// Zitadel's example user.
const username, password, email = "test-user2", "verysecure", "test-user2@zitadel.ch"

// withGroups adds a claim of groups to the ID tokens of Zitadel's example storage.
type withGroups struct{ *storage.Storage }

func (s withGroups) SetUserinfoFromRequest(ctx context.Context, info *oidc.UserInfo, token op.IDTokenRequest, _ []string) error {
	err := s.Storage.SetUserinfoFromRequest(ctx, info, token, []string{oidc.ScopeOpenID, oidc.ScopeEmail})
	info.AppendClaims("groups", []string{"team-a", "admin"})
	return err
}

// zitadel puts the name and the groups in the ID token.
func zitadel(w *world) http.Handler {
	client := storage.NativeClient("meros", "http://127.0.0.1/callback", "https://"+w.master+"/ui/sso")
	w.storage = withGroups{storage.NewStorageWithClients(storage.NewUserStore(w.issuer), map[string]*storage.Client{"meros": client})}
	w.fillIn = func(_ int, form string) (int, string) {
		id := regexp.MustCompile(`name="id" value="([^"]+)"`).FindStringSubmatch(form)
		require.NotNil(w.t, id, form)
		return w.read(w.browser.PostForm(w.issuer+"login/username", url.Values{"id": {id[1]}, "username": {username}, "password": {password}}))
	}
	return exampleop.SetupServer(w.issuer, w.storage, slog.New(slog.DiscardHandler), false)
}

// oidcProvider gives the name only through UserInfo, and the groups only for the scope "groups".
func oidcProvider(w *world) http.Handler {
	testenv.Programs(w.t, "node")
	require.DirExists(w.t, "../../../tools/node_modules/oidc-provider", "run npm ci in tools")
	address := harness.Address(w.t)
	_, port, _ := strings.Cut(address, ":")
	w.cluster.MustStart(w.t, "oidc-provider", harness.Local,
		exec.Command("node", "../../../tools/oidc-provider.mjs", w.issuer, port, "http://"+w.callback+"/callback", "https://"+w.master+"/ui/sso"))
	testenv.Eventually(w.t, "oidc-provider listens", func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})

	// It asks for the login and then for consent, unless the browser has a session.
	form := regexp.MustCompile(`(?s)<form [^>]*action="([^"]+)".*?name="prompt" value="(\w+)"`)
	w.fillIn = func(status int, page string) (int, string) {
		for range 2 {
			if found := form.FindStringSubmatch(page); found != nil {
				status, page = w.read(w.browser.PostForm(found[1], url.Values{"prompt": {found[2]}, "login": {email}, "password": {password}}))
			}
		}
		return status, page
	}
	return httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address})
}
