//go:build integration

package command

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer/access/pki"
)

// A proxiedCluster is three secured masters with a file store, and a slave that runs one task. The
// slave advertises a port where nothing listens, so its logs come through a tunnel.
type proxiedCluster struct {
	*secureCluster
	masters     []string
	task        taskRow
	token       string
	certificate pki.Files
	trusted     string // a file with the cluster's CA and nginx's certificate
}

func startProxiedCluster(t *testing.T) *proxiedCluster {
	secure, first := initCluster(t)
	c := &proxiedCluster{secureCluster: secure}
	store := c.path("store")
	require.NoError(t, os.Mkdir(store, 0o700))
	c.nodes[first].kill()
	c.nodes[first].args = append(c.nodes[first].args, "--files", store)
	c.nodes[first].start()
	c.printed[1] += " --files " + store
	c.printed[2] += " --advertise " + reservePorts(t, 1)[0]
	c.masters = []string{first, c.join("master"), c.join("master")}
	c.join("slave")
	c.login()
	testenv.Eventually(t, "all masters vote", func() bool { return c.member(c.masters[1]).Voter && c.member(c.masters[2]).Voter })

	c.token = strings.TrimSpace(c.admin.must("token", "create", "robot", "--group", "admin"))
	join := strings.TrimSpace(c.admin.must("token", "create", "alice", "--group", "admin", "--join"))
	alice, err := pki.Open(t.Context(), pki.Config{Dir: c.path("alice"), Token: join})
	require.NoError(t, err)
	c.certificate = alice.Files()

	authority := c.admin.must("ca", "pem")
	c.write("meros-ca.pem", authority)
	public := harness.MustOutput(t, exec.Command("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
		"-subj", "/CN=proxy", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", c.path("public.key")))
	c.write("public.pem", public)
	c.trusted = c.write("trusted.pem", authority+public)

	running := c.write("running", "")
	c.admin.must("submit", "--id", "talker", "--cpus", "0.1", "--mem", "32", "--", "sh", "-c",
		"expr 6000 + 789; while [ -e "+running+" ]; do sleep 0.2; done")
	t.Cleanup(func() { _ = os.Remove(running) })
	testenv.Eventually(t, "the task has printed", func() bool {
		out, _ := c.admin.try("logs", "talker")
		return strings.Contains(out, "6789")
	})
	var tasks []taskRow
	c.admin.decode(&tasks, "tasks")
	require.Len(t, tasks, 1)
	c.task = tasks[0]
	return c
}

func (c *proxiedCluster) path(name string) string { return filepath.Join(c.dir, name) }

func (c *proxiedCluster) write(name, text string) (path string) {
	require.NoError(c.t, os.WriteFile(c.path(name), []byte(text), 0o644))
	return c.path(name)
}

func (c *proxiedCluster) follower() string {
	leader := c.admin.leader()
	return c.masters[(slices.Index(c.masters, leader)+1)%len(c.masters)]
}

// settings returns the manual's block for a proxy, with this cluster's addresses and files.
func (c *proxiedCluster) settings(program, listens, instead string) string {
	return proxySettings(c.t, "docs/networks.md", program, listens, instead, "/etc/nginx", c.dir,
		"10.0.0.1:5050", c.masters[0], "10.0.0.2:5050", c.masters[1], "10.0.0.3:5050", c.masters[2])
}

// proxySettings returns a page's block for a proxy. The replacements are pairs of old and new text,
// and the first pair says where the proxy listens.
func proxySettings(t *testing.T, page, program string, replacements ...string) string {
	block := regexp.MustCompile("(?s)```" + program + "\n(.*?)```").FindStringSubmatch(manualText(t, page))
	require.NotNil(t, block)
	require.Contains(t, block[1], replacements[0])

	text := strings.NewReplacer(replacements...).Replace(block[1])
	for _, host := range regexp.MustCompile(`\d+(\.\d+){3}`).FindAllString(text, -1) {
		require.True(t, strings.HasPrefix(host, "127."), "the proxy must stay on loopback: %s", host)
	}
	return text
}

// launchNginx runs nginx with the given content of its http block, and keeps its files in dir.
func launchNginx(t *testing.T, dir, settings string) {
	http := "access_log off;\n"
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		http += fmt.Sprintf("%s_temp_path %s;\n", kind, filepath.Join(dir, "nginx-"+kind))
	}
	config := fmt.Sprintf("daemon off; master_process off; pid %s; events {}\nhttp {\n%s}\n", filepath.Join(dir, "nginx.pid"), http+settings)
	launchProxy(t, dir, config, "nginx", "-e", "stderr", "-c")
}

func launchHAProxy(t *testing.T, dir, settings string) {
	launchProxy(t, dir, "global\n    maxconn 100\n"+settings, "haproxy", "-db", "-f")
}

// launchProxy writes config to a file, whose path becomes the program's last argument.
func launchProxy(t *testing.T, dir, config, program string, args ...string) {
	path := filepath.Join(dir, program+".conf")
	require.NoError(t, os.WriteFile(path, []byte(config), 0o644))
	launch(&node{t: t, name: program, path: program, args: append(args, path), log: filepath.Join(dir, program+".log")})
}

func (c *proxiedCluster) startNginx() (address string) {
	address = reservePorts(c.t, 1)[0]
	launchNginx(c.t, c.dir, c.settings("nginx", "listen 443", "listen "+address))
	c.awaitProxy(address, "nginx")
	return address
}

func (c *proxiedCluster) startHAProxy() (address string) {
	address = reservePorts(c.t, 1)[0]
	launchHAProxy(c.t, c.dir, c.settings("haproxy", "bind :5050", "bind "+address))
	c.awaitProxy(address, "haproxy")
	return address
}

func (c *proxiedCluster) awaitProxy(address, program string) {
	testenv.Eventually(c.t, program+" answers", func() bool {
		return c.curl(c.t, address, "/ready").Run() == nil
	})
}

// curl ignores the user's settings and proxies.
func (c *proxiedCluster) curl(t *testing.T, address, path string, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(t.Context(), 2*testenv.Timeout)
	t.Cleanup(cancel)
	common := []string{"-q", "--noproxy", "*", "-sS", "--fail-with-body", "--cacert", c.trusted, "https://" + address + path}
	return exec.CommandContext(ctx, "curl", append(common, args...)...)
}

// checkCurl does each kind of work once for each master that a balancer may choose.
func (c *proxiedCluster) checkCurl(t *testing.T, address string, flags []string) {
	curl := func(path string, args ...string) *exec.Cmd {
		return c.curl(t, address, path, append(args, flags...)...)
	}
	call := func(body string) *exec.Cmd {
		return curl("/api/v1", "-N", "-H", "Content-Type: application/json", "-d", body)
	}
	thrice := func(name string, check func(t *testing.T, unique string)) {
		t.Run(name, func(t *testing.T) {
			for n := range c.masters {
				check(t, fmt.Sprintf("u%.6x", sha256.Sum256(fmt.Append(nil, t.Name(), n))))
			}
		})
	}

	thrice("Read", func(t *testing.T, _ string) {
		assert.Contains(t, harness.MustOutput(t, curl("/tasks")), c.task.ID)
	})
	thrice("Change", func(t *testing.T, role string) {
		// The padding makes the body outlast an early answer.
		change := fmt.Sprintf(`{"verb": "weight", "role": %q, "weight": 2%s}`, role, strings.Repeat(" ", 50_000))
		harness.MustOutput(t, curl("/operate", "-H", "Content-Type: application/json", "-d", change))
		assert.Contains(t, harness.MustOutput(t, curl("/weights")), role)
	})
	thrice("MalformedQuery", func(t *testing.T, _ string) {
		out, err := curl("/service/meros-batch/v1/cancel?state=running&name=50%", "-X", "POST").Output()
		assert.Error(t, err)
		assert.Contains(t, string(out), "the query is not valid")
	})
	thrice("OversizedBody", func(t *testing.T, _ string) {
		out, err := call(strings.Repeat(" ", 70_000)).Output()
		assert.Error(t, err)
		assert.Contains(t, string(out), "body: has more than 65536 bytes")
	})
	thrice("Stream", func(t *testing.T, _ string) {
		var events harness.Buffer
		watch := call(`{"type": "SUBSCRIBE"}`)
		watch.Stdout = &events
		require.NoError(t, watch.Start())
		defer watch.Wait()
		defer watch.Process.Kill()
		testenv.Eventually(t, "the first record has arrived whole", func() bool {
			_, records, _ := strings.Cut(events.String(), "\n")
			var first struct{ Type string }
			return json.NewDecoder(strings.NewReader(records)).Decode(&first) == nil && first.Type == "SUBSCRIBED"
		})
	})
	thrice("Logs", func(t *testing.T, _ string) {
		query := url.Values{"framework": {c.task.FrameworkID}, "id": {c.task.ID}, "file": {"stdout"}}
		assert.Contains(t, harness.MustOutput(t, curl("/ui/download?"+query.Encode())), "6789")
	})
	thrice("Upload", func(t *testing.T, unique string) {
		content := strings.Repeat(unique, 200_000) // more than nginx's default limit
		path := fmt.Sprintf("/filestore/sha256/%x", sha256.Sum256([]byte(content)))
		var stored struct{ Ref string }
		require.NoError(t, json.Unmarshal([]byte(harness.MustOutput(t, curl(path, "-T", c.write("upload", content)))), &stored))
		assert.True(t, harness.MustOutput(t, curl("/filestore/"+stored.Ref)) == content, "the download differs")
	})
}

// checkCommand gives the command no address but the proxy's.
func (c *proxiedCluster) checkCommand(t *testing.T, address string, credentials ...string) {
	user, flags := newUser(t), append([]string{"--master", "https://" + address, "--tls-ca", c.trusted}, credentials...)
	for range c.masters {
		assert.Contains(t, user.must(append([]string{"logs", "talker"}, flags...)...), "6789")
	}
}

// pythonUpload sends the whole body before it reads the answer, and drops a token at a redirect.
const pythonUpload = `
import hashlib, requests, sys
address, trusted, token, cert, key = sys.argv[1:]
body = (token + cert).encode().ljust(30 << 20)
session = requests.Session()
session.trust_env = False
answer = session.put(f"https://{address}/filestore/sha256/{hashlib.sha256(body).hexdigest()}", data=body, verify=trusted,
    cert=(cert, key) if cert else None, headers={"Authorization": "Bearer " + token} if token else {})
print(answer.status_code)
`

// TestReverseProxy runs real clients and the manual's proxy settings against three secured masters.
func TestReverseProxy(t *testing.T) {
	testenv.Integration(t)
	testenv.Programs(t, "curl", "nginx", "haproxy", "openssl", "/usr/bin/python3")
	t.Parallel()
	c := startProxiedCluster(t)
	nginx, haproxy := c.startNginx(), c.startHAProxy()
	follower := c.follower()

	token := []string{"-H", "Authorization: Bearer " + c.token}
	certificate := []string{"--cert", c.certificate.Cert, "--key", c.certificate.Key}
	redirected, forwarded := append([]string{"-L"}, certificate...), append([]string{"-H", "Meros-Forward: true"}, certificate...)
	for _, way := range []struct {
		name, address string
		flags         []string
	}{
		{"Follower/Token", follower, append([]string{"-L"}, token...)},
		{"Follower/CertificateRedirected", follower, redirected},
		{"Follower/CertificateForwarded", follower, forwarded},
		{"Nginx/Token", nginx, token},
		{"HAProxy/Token", haproxy, token},
		{"HAProxy/NameOfEveryMaster", "master.meros:5050", append([]string{"--connect-to", "master.meros:5050:" + haproxy}, token...)},
		{"HAProxy/CertificateRedirected", haproxy, redirected},
		{"HAProxy/CertificateForwarded", haproxy, forwarded},
	} {
		t.Run(way.name, func(t *testing.T) { c.checkCurl(t, way.address, way.flags) })
	}

	t.Run("Command", func(t *testing.T) {
		tokenFile := c.write("robot.token", c.token)
		c.checkCommand(t, nginx, "--token-file", tokenFile)
		c.checkCommand(t, haproxy, "--token-file", tokenFile)
		c.checkCommand(t, haproxy, "--tls-cert", c.certificate.Cert, "--tls-key", c.certificate.Key)
	})
	viewer := strings.TrimSpace(c.admin.must("token", "create", "reader", "--group", "viewer"))
	t.Run("Python", func(t *testing.T) {
		upload := func(token, cert string) string {
			python := exec.Command("/usr/bin/python3", "-c", pythonUpload, follower, c.trusted, token, cert, c.certificate.Key)
			return strings.TrimSpace(harness.MustOutput(t, python))
		}
		assert.Equal(t, "200", upload(c.token, ""))
		assert.Equal(t, "200", upload("", c.certificate.Cert))
		assert.Equal(t, "403", upload(viewer, ""), "the leader's refusal")
	})
}
