//go:build integration

package command

import (
	"crypto/tls"
	"crypto/x509"
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

// TestUISignsIn uses a browser that has no certificate, on a follower of a cluster made by meros init.
func TestUISignsIn(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c, first := initCluster(t)
	second := c.join("master")
	c.join("slave")
	c.login()
	testenv.Eventually(t, "the second master votes", func() bool { return c.member(second).Voter })
	follower := second
	if c.admin.leader() == second {
		follower = first
	}
	c.admin.must("run", "--cpus", "0.1", "--mem", "32", "--", "echo", "over TLS")

	roots := x509.NewCertPool()
	require.True(t, roots.AppendCertsFromPEM([]byte(c.admin.must("ca", "pem"))))
	jar, err := cookiejar.New(nil)
	require.NoError(t, err)
	browser := &http.Client{Jar: jar, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: true}}
	defer browser.CloseIdleConnections()
	get := func(path string) (int, string) {
		answer, err := browser.Get("https://" + follower + "/ui/" + path)
		require.NoError(t, err)
		defer answer.Body.Close()
		text, err := io.ReadAll(answer.Body)
		require.NoError(t, err)
		return answer.StatusCode, string(text)
	}
	status, page := get("tasks")
	require.Equal(t, http.StatusUnauthorized, status)
	require.Contains(t, page, "meros ui")
	require.NotContains(t, page, first)

	address, signIn, _ := strings.Cut(strings.TrimSpace(c.admin.must("ui")), "/ui/")
	require.Contains(t, []string{"https://" + first, "https://" + second}, address)
	status, page = get(signIn)
	require.Equal(t, http.StatusOK, status, page)
	require.Contains(t, page, "Signed in as")
	var task []string
	testenv.Eventually(t, "the task is listed as finished", func() bool {
		_, page = get("tasks?state=finished")
		task = regexp.MustCompile(`href="task(\?[^"]+)"`).FindStringSubmatch(page)
		return task != nil
	})
	_, output := get("download" + html.UnescapeString(task[1]) + "&file=stdout")
	require.Equal(t, "over TLS\n", output)
	status, _ = get(signIn)
	require.Equal(t, http.StatusUnauthorized, status)

	address, signIn, _ = strings.Cut(strings.TrimSpace(c.admin.must("ui", "https://"+follower+"/ui/tasks?state=failed")), "/ui/")
	require.Equal(t, "https://"+follower, address)
	_, page = get(signIn)
	require.Contains(t, page, "<option selected>failed")
}
