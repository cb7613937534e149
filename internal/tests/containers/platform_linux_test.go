//go:build integration

package containers

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/netns"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/backup"
	"github.com/meros-project/meros/master/client"
)

// The network exists only in the test's namespaces.
const subnet, gateway = "10.63.0.", "10.63.0.1"

var replicas = []string{"replica-0", "replica-1", "replica-2"}

// A platform runs containers. Only request may be called from other goroutines than the test's.
type platform struct {
	t       *testing.T
	claim   *harness.Cluster
	network *netns.Network
	meros   string // the command, which containers have at /meros
	http    *http.Client
	names   sync.Map // the addresses of running containers
	running map[string]*container
	serial  int
}

func newPlatform(t *testing.T, meros string) *platform {
	require.Empty(t, netns.Missing())
	claim := harness.New(t)
	p := &platform{t: t, claim: claim, meros: meros, running: map[string]*container{}}
	hosts := map[string]string{"worker": subnet + "9"}
	for i, name := range replicas {
		hosts[name] = fmt.Sprint(subnet, 10+i)
	}
	var err error
	p.network, err = netns.New(claim.Prefix(), gateway, hosts)
	require.NoError(t, err)
	p.http = &http.Client{Transport: &http.Transport{DialContext: p.dial, DisableKeepAlives: true}, Timeout: 5 * time.Second}
	p.serveNames()
	p.writeFile(p.path("volumes/secret/cluster"), rand.Text()+rand.Text()+"\n")
	key, err := backup.NewKey()
	require.NoError(t, err)
	p.writeFile(p.path("volumes/secret/backup-key"), key.Public()[0]+"\n")
	p.writeFile(p.path("volumes/secret/private-key"), string(key.Text()))
	return p
}

func (p *platform) path(names ...string) string { return p.claim.Path(names...) }

func (p *platform) writeFile(path, text string) {
	require.NoError(p.t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(p.t, os.WriteFile(path, []byte(text), 0o644))
}

func readFile(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

// resolve returns the address of the container that the first label names, or nil.
func (p *platform) resolve(name string) net.IP {
	host, _, _ := strings.Cut(name, ".")
	if ip, ok := p.names.Load(host); ok {
		return net.ParseIP(ip.(string))
	}
	return nil
}

func (p *platform) serveNames() {
	server := &dns.Server{Handler: dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		question := query.Question[0]
		reply := new(dns.Msg).SetReply(query)
		reply.Authoritative = true
		switch ip := p.resolve(question.Name); {
		case ip == nil:
			reply.Rcode = dns.RcodeNameError
		case question.Qtype == dns.TypeA:
			reply.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: question.Name, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: ip}}
		}
		_ = w.WriteMsg(reply)
	})}
	require.NoError(p.t, p.network.Bridge.Do(func() (err error) {
		server.PacketConn, err = net.ListenPacket("udp", gateway+":53")
		return err
	}))
	go server.ActivateAndServe()
	p.t.Cleanup(func() { _ = server.Shutdown() })
}

func (p *platform) dial(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, _ := net.SplitHostPort(address)
	ip := p.resolve(host)
	if ip == nil {
		return nil, fmt.Errorf("%s is not running", host)
	}
	return p.network.Bridge.DialContext(ctx, network, net.JoinHostPort(ip.String(), port))
}

// request calls a container's port 8000. The status is 0 if there was no answer.
func (p *platform) request(method, host, path, body string) (status int, answer string) {
	r, err := http.NewRequest(method, "http://"+host+":8000"+path, strings.NewReader(body))
	if err != nil {
		return 0, err.Error()
	}
	response, err := p.http.Do(r)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, err.Error()
	}
	return response.StatusCode, strings.TrimSpace(string(text))
}

func (p *platform) requireRunning() {
	for name, c := range p.running {
		require.True(p.t, c.Running(), "%s has exited", name)
	}
}

// await repeats a request until it succeeds. No container may exit meanwhile.
func (p *platform) await(method, host, path, body string) (answer string) {
	p.t.Helper()
	testenv.Eventually(p.t, method+" "+host+path, func() bool {
		p.requireRunning()
		var status int
		status, answer = p.request(method, host, path, body)
		require.Contains(p.t, []int{0, http.StatusOK, http.StatusServiceUnavailable}, status, "%s: %s", path, answer)
		return status == http.StatusOK
	})
	return answer
}

// An operator reads the cluster's state with the authority and the token of the first start, which a
// second cluster would not have.
type operator struct {
	*http.Transport
	token string
}

func (o operator) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+o.token)
	return o.Transport.RoundTrip(r)
}

// connect returns a read-only client for each master, through proxies into the test's network.
func (p *platform) connect(domain string) map[string]*client.Client {
	token := p.path("volumes/replica-0/operator.token")
	testenv.Eventually(p.t, "the operator's token", func() bool {
		_, err := os.Stat(token)
		return err == nil
	})
	roots := x509.NewCertPool()
	require.True(p.t, roots.AppendCertsFromPEM([]byte(readFile(p.t, p.path("volumes/replica-0/node/master/pki/ca.pem")))))
	transport := &http.Transport{DialContext: p.dial, TLSClientConfig: &tls.Config{RootCAs: roots}}
	p.t.Cleanup(transport.CloseIdleConnections)
	upstream := &http.Client{Transport: operator{transport, readFile(p.t, token)}, Timeout: 10 * time.Second}

	clients := map[string]*client.Client{}
	for _, name := range replicas {
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			response, err := upstream.Get("https://" + name + domain + ":5050" + r.URL.RequestURI())
			if err != nil {
				http.Error(w, err.Error(), http.StatusServiceUnavailable)
				return
			}
			defer response.Body.Close()
			w.WriteHeader(response.StatusCode)
			_, _ = io.Copy(w, response.Body)
		}))
		p.t.Cleanup(proxy.Close)
		c, err := client.New(client.Config{Masters: []string{proxy.URL}, LeaderWait: 30 * time.Second})
		require.NoError(p.t, err)
		p.t.Cleanup(c.Close)
		clients[name] = c
	}
	return clients
}
