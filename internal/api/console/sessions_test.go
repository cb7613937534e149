package console_test

import (
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
)

func TestSessions_ATabActsOnlyAsTheUserItShows(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Masters: 3})
	leader := c.Leader()
	browser := newReader(t, c, (leader+1)%3) // a follower must pass the old cookie on
	// signIn returns the new cookie, and the ID with which a tab is then loaded.
	signIn := func(from reader, group string) (cookie, id string) {
		token, err := c.Node(leader).Master().CreateToken(t.Context(), pki.TokenSpec{Principal: "ann", Groups: []string{group}})
		require.NoError(t, err)
		user, err := client.New(client.Config{Masters: c.Masters(), Token: token.Token})
		require.NoError(t, err)
		defer user.Close()
		link, _, err := user.ConsoleLink(t.Context())
		require.NoError(t, err)
		answer, _ := from.do(http.MethodGet, link[strings.Index(link, "/ui/"):], "")
		require.Len(t, answer.Cookies(), 1)
		cookie = "meros_console=" + answer.Cookies()[0].Value
		page := browser.with("Cookie", cookie).page("", http.StatusOK, "Signed in as <b>ann")
		return cookie, regexp.MustCompile(`"session-id" content="(\w+)"`).FindStringSubmatch(page)[1]
	}
	browser.page("", http.StatusOK, `name="masters"`)
	first, firstID := signIn(browser, access.GroupAdmin)
	browser.with("Cookie", first).page("signin?code=wrong", http.StatusUnauthorized, firstID)
	browser.with("Cookie", first).with("Meros-Session", firstID).page("", http.StatusOK)

	peer := browser.with("Origin", "http://"+c.Masters()[leader])
	require.NotContains(t, peer.with("Cookie", first).page("", http.StatusOK), "Signed in as <b>ann", "a page of another master")

	second, secondID := signIn(browser.with("Cookie", first), access.GroupViewer)
	require.NotEqual(t, firstID, secondID, "a namesake")
	own := browser.with("Cookie", second).with("Origin", browser.base).with("Content-Type", "application/json")
	status, _ := own.with("Meros-Session", secondID).post("/ui/drain?id=s-1", "")
	require.Equal(t, http.StatusForbidden, status, "the master's own page acts as its cookie's viewer")
	stale := own.with("Meros-Session", firstID)
	for _, action := range []string{"drain?id=s-1", "signout"} {
		answer, _ := stale.do(http.MethodPost, "/ui/"+action, "")
		require.Equal(t, http.StatusUnauthorized, answer.StatusCode, action)
		require.Equal(t, "changed", answer.Header.Get("Meros-Session"))
		require.Empty(t, answer.Cookies())
	}

	// The first session is revoked. Its tabs must not delete the second's cookie.
	for _, tab := range []reader{browser.with("Cookie", first).with("Meros-Session", firstID),
		peer.with("Authorization", "Bearer "+strings.TrimPrefix(first, "meros_console="))} {
		answer, _ := tab.do(http.MethodGet, "/ui/", "")
		require.Equal(t, http.StatusUnauthorized, answer.StatusCode)
		require.Empty(t, answer.Cookies())
	}
	browser.with("Cookie", first).page("", http.StatusUnauthorized, `"session-id" content="none"`)
	browser.with("Cookie", second).page("", http.StatusOK, secondID)
}
