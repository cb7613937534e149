//go:build integration

package ingress

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/meros-project/meros/internal/testutil/proc"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// The limits that docs/services.md#publishing-apps-under-host-names states.
const (
	requestsPerApp = 1000
	maxBody        = 1 << 30
)

func serveApp(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "/upload":
		n, _ := io.Copy(io.Discard, r.Body)
		fmt.Fprintln(w, n)
	case "/events":
		fmt.Fprintln(w, "data: first")
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	case "/socket":
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		defer conn.Close()
		fmt.Fprint(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n")
		_, _ = io.Copy(io.Discard, conn)
	}
}

// startNginx runs the recipe's command, with one server in place of every app. It returns the path
// of nginx's socket.
func startNginx(t *testing.T) string {
	app := httptest.NewServer(http.HandlerFunc(serveApp))
	t.Cleanup(app.Close)
	text, err := os.ReadFile("../../../deploy/nginx/ingress.yaml")
	require.NoError(t, err)
	var recipe struct{ Cmd string }
	require.NoError(t, yaml.Unmarshal(text, &recipe))
	const upstream = "http://$service.meros:8880"
	require.Contains(t, recipe.Cmd, upstream)
	cmd := exec.Command("sh", "-c", strings.NewReplacer(upstream, app.URL, "resolver @RESOLVER@", "resolver 127.0.0.1").Replace(recipe.Cmd))
	cmd.Dir = t.TempDir()
	cmd.Env = append(os.Environ(), "PORT0=unix:socket", "DOMAIN=test")
	log := filepath.Join(cmd.Dir, "log")
	nginx, err := proc.Start(cmd, log)
	require.NoError(t, err)
	t.Cleanup(func() {
		require.NoError(t, nginx.Signal(syscall.SIGTERM), proc.Tail(log, 2000))
		nginx.Wait()
	})
	socket := filepath.Join(cmd.Dir, "socket")
	testenv.Eventually(t, "nginx listens", func() bool {
		conn, err := net.Dial("unix", socket)
		return err == nil && conn.Close() == nil
	})
	return socket
}

func TestLimits(t *testing.T) {
	testenv.Programs(t, "nginx")
	socket := startNginx(t)
	// The connection stays open until the end of the test.
	send := func(t *testing.T, request, app, rest string) *http.Response {
		conn, err := net.Dial("unix", socket)
		require.NoError(t, err)
		t.Cleanup(func() { conn.Close() })
		require.NoError(t, conn.SetDeadline(time.Now().Add(testenv.Timeout)))
		_, err = fmt.Fprintf(conn, "%s HTTP/1.1\r\nHost: %s.test\r\n%s", request, app, rest)
		require.NoError(t, err)
		response, err := http.ReadResponse(bufio.NewReader(conn), nil)
		require.NoError(t, err)
		return response
	}
	firstLine := func(t *testing.T, response *http.Response) string {
		line, err := bufio.NewReader(response.Body).ReadString('\n')
		require.NoError(t, err)
		return strings.TrimSpace(line)
	}

	t.Run("Upload", func(t *testing.T) {
		response := send(t, "PUT /upload", "a", "Content-Length: 5000000\r\n\r\n"+strings.Repeat("x", 5_000_000))
		require.Equal(t, "5000000", firstLine(t, response))
		response = send(t, "PUT /upload", "a", fmt.Sprintf("Content-Length: %d\r\n\r\n", maxBody+1))
		require.Equal(t, http.StatusRequestEntityTooLarge, response.StatusCode)
	})
	t.Run("EventStream", func(t *testing.T) {
		require.Equal(t, "data: first", firstLine(t, send(t, "GET /events", "a", "\r\n")))
	})
	t.Run("OneAppLeavesRoomForOthers", func(t *testing.T) {
		const upgrade = "Connection: upgrade\r\nUpgrade: websocket\r\n\r\n"
		for i := range requestsPerApp {
			require.Equal(t, http.StatusSwitchingProtocols, send(t, "GET /socket", "chat", upgrade).StatusCode, "socket %d", i)
		}
		require.Equal(t, http.StatusServiceUnavailable, send(t, "GET /socket", "chat", upgrade).StatusCode)
		require.Equal(t, http.StatusOK, send(t, "GET /", "other", "\r\n").StatusCode)
	})
}
