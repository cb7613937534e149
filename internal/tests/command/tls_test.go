package command

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/cli/server"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// An authority signs certificates.
type authority struct {
	t    *testing.T
	dir  string
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

func newAuthority(t *testing.T) *authority {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	a := &authority{t: t, dir: t.TempDir(), key: key}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "test authority"}, IsCA: true, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), KeyUsage: x509.KeyUsageCertSign}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	require.NoError(t, err)
	a.cert, err = x509.ParseCertificate(der)
	require.NoError(t, err)
	a.write("ca.pem", "CERTIFICATE", der)
	return a
}

func (a *authority) write(name, kind string, der []byte) string {
	path := filepath.Join(a.dir, name)
	require.NoError(a.t, os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600))
	return path
}

func (a *authority) ca() string { return filepath.Join(a.dir, "ca.pem") }

// leaf signs a certificate for loopback and returns the files' names. As with deploy/certs, what follows an @ is not part of the common name.
func (a *authority) leaf(name string) (cert, key string) {
	k, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(a.t, err)
	common, _, _ := strings.Cut(name, "@")
	template := &x509.Certificate{SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: pkix.Name{CommonName: common},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, DNSNames: []string{common}}
	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, k.Public(), a.key)
	require.NoError(a.t, err)
	raw, err := x509.MarshalPKCS8PrivateKey(k)
	require.NoError(a.t, err)
	return a.write(name+".pem", "CERTIFICATE", der), a.write(name+".key", "PRIVATE KEY", raw)
}

// flags are those of a node with a certificate of this authority, that trusts ca.
func (a *authority) flags(ca, name string) []string {
	cert, key := a.leaf(name)
	return []string{"--tls-ca", ca, "--tls-cert", cert, "--tls-key", key}
}

func TestAWholeClusterOverTLS(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	ours, theirs := newAuthority(t), newAuthority(t)
	c := startCluster(t, 3, 1, ours.flags(ours.ca(), "node")...)
	c.awaitLeader()
	strangers := map[*node]string{} // who wait for a leader, and what their logs say
	for i, s := range []struct {
		command, want string
		flags         []string
	}{
		{"slave", "it closed the plain-text connection: perhaps it requires TLS", nil},
		{"slave", "certificate signed by unknown authority", theirs.flags(theirs.ca(), "stranger")},
		{"marathon", "remote error: tls:", theirs.flags(ours.ca(), "liar")},
	} {
		name, own := fmt.Sprint("stranger-", i), []string{"--http", reservePorts(t, 1)[0]}
		if s.command == "slave" {
			own = []string{"--listen", reservePorts(t, 1)[0], "--work-dir", filepath.Join(c.dir, name)}
		}
		strangers[startNode(t, c.dir, name, slices.Concat([]string{s.command, "--master", c.seeds}, own, s.flags)...)] = s.want
	}
	out, errs, code := runMeros(t, c.args("run", "--name", "secret", "--cpus", "0.1", "--mem", "32", "--", "sh", "-c", "echo hi; exit 3")...)
	require.Equal(t, 3, code, errs)
	require.Equal(t, "hi\n", out)
	out, errs, code = runMeros(t, c.args("tasks")...)
	require.Zero(t, code, errs)
	require.Contains(t, out, "TASK")
	require.Len(t, c.members(), 4)

	// TLS 1.3 and a certificate of ours, or nothing.
	pool := x509.NewCertPool()
	pool.AddCert(ours.cert)
	cert, key := ours.leaf("client")
	pair, err := tls.LoadX509KeyPair(cert, key)
	require.NoError(t, err)
	get := func(config *tls.Config) (*http.Response, error) {
		client := &http.Client{Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}, Timeout: 10 * time.Second}
		resp, err := client.Get("https://" + c.leader() + "/members")
		if err == nil {
			resp.Body.Close()
		}
		return resp, err
	}
	resp, err := get(&tls.Config{RootCAs: pool, Certificates: []tls.Certificate{pair}})
	require.NoError(t, err)
	require.Equal(t, uint16(tls.VersionTLS13), resp.TLS.Version)
	_, err = get(&tls.Config{RootCAs: pool, Certificates: []tls.Certificate{pair}, MaxVersion: tls.VersionTLS12})
	require.ErrorContains(t, err, "protocol version")
	resp, err = get(&tls.Config{RootCAs: pool})
	require.NoError(t, err, "a client may have a token instead")
	require.Equal(t, http.StatusUnauthorized, resp.StatusCode)

	for _, test := range []struct {
		why   string
		flags []string
		code  int
		want  string
	}{
		{"plain text", nil, 1, "the master wants TLS"},
		{"an authority alone", []string{"--tls-ca", ours.ca()}, 2, "--tls-cert"},
		{"all of another authority", theirs.flags(theirs.ca(), "stranger"), 1, "is not trusted by --tls-ca"},
		{"a certificate of another authority", theirs.flags(ours.ca(), "liar"), 1, "certificate signed by unknown authority"},
		{"no such file", []string{"--tls-ca", "/none", "--tls-cert", cert, "--tls-key", key}, 2, "/none"},
		{"key of another", []string{"--tls-ca", ours.ca(), "--tls-cert", cert, "--tls-key", theirs.ca()}, 2, "--tls-cert"},
	} {
		for _, command := range [][]string{{"members"}, {"tasks"}, {"run", "--", "true"}} {
			args := append([]string{command[0], "--master", c.seeds}, test.flags...)
			out, errs, code := runMeros(t, append(args, command[1:]...)...)
			require.Equal(t, test.code, code, "%s: %v: %s", test.why, command, errs)
			require.Empty(t, out)
			require.Equal(t, 1, strings.Count(errs, "\n"), "%s: %v: %s", test.why, command, errs)
			require.Contains(t, errs, test.want, "%s: %v", test.why, command)
		}
	}

	for n, want := range strangers {
		testenv.Eventually(t, n.name+" says why it waits", func() bool { return strings.Contains(n.said(), `level=WARN msg="no master reports a leader"`) })
		require.Contains(t, n.said(), want)
	}

	plain := startCluster(t, 1, 0)
	plain.awaitLeader()
	_, errs, code = runMeros(t, append([]string{"members", "--master", plain.seeds}, c.tls...)...)
	require.Equal(t, 1, code)
	require.Contains(t, errs, "speaks plain text")
}

func TestPlainTextBeyondLoopbackNeedsInsecure(t *testing.T) {
	t.Parallel()
	// The wildcard address is not loopback, yet if a guard broke, it would lead to a port that this
	// test holds on this machine.
	local := reservePorts(t, 1)[0]
	address := strings.Replace(local, "127.0.0.1", "0.0.0.0", 1)
	dir := folder(t)
	for _, args := range [][]string{
		{"master", "--listen", "192.0.2.1:5050", "--work-dir", filepath.Join(dir, "m")},
		{"master", "--listen", address, "--advertise", local, "--work-dir", filepath.Join(dir, "m")},
		{"slave", "--listen", address, "--master", "127.0.0.1:5050", "--work-dir", filepath.Join(dir, "s")},
		{"slave", "--listen", "127.0.0.1:5051", "--master", "127.0.0.1:5050," + address, "--work-dir", filepath.Join(dir, "s")},
		{"members", "--master", address},
		{"tasks", "--master", address},
		{"run", "--master", address, "--", "true"},
	} {
		_, errs, code := runMeros(t, args...)
		require.Equal(t, 2, code, "%v: %s", args, errs)
		require.Contains(t, errs, "plain text is allowed on loopback only", "%v", args)
		require.Equal(t, 1, strings.Count(errs, "\n"), "%v: %s", args, errs)
	}
	_, errs, code := runMeros(t, "dev", "--listen", "0.0.0.0:5050")
	require.Equal(t, 2, code, errs)
	require.Contains(t, errs, "must be a loopback address")
	require.NotRegexp(t, `--insecure[^-]`, errs, "it has no such flag")
	_, errs, code = runMeros(t, "master", "--insecure", "--listen", "0.0.0.0:5050", "--masters", local, "--work-dir", filepath.Join(dir, "m"))
	require.Equal(t, 2, code, errs)
	require.Contains(t, errs, "--advertise", "0.0.0.0:5050 is nobody's own address")
	for _, command := range []string{"chronos", "marathon"} {
		_, errs, code = runMeros(t, command, "--insecure", "--http", "0.0.0.0:8080")
		require.Equal(t, 2, code, errs)
		require.Contains(t, errs, "--advertise", "the others would look for this instance on their own machines")
	}
	for _, listen := range [][]string{nil, {"--listen", "localhost:5051"}} {
		_, errs, code := runMeros(t, append([]string{"slave", "--insecure", "--tunnels=false", "--master", address, "--work-dir", filepath.Join(dir, "s")}, listen...)...)
		require.Equal(t, 2, code, errs)
		require.Contains(t, errs, "--listen")
		require.Contains(t, errs, "set --advertise", "others would be told that the slave is at a loopback address")
	}
	// All of the machine's addresses are beyond loopback too, but can be reached through it.
	own := reservePorts(t, 1)[0]
	_, port, err := net.SplitHostPort(own)
	require.NoError(t, err)
	startNode(t, dir, "master", "master", "--insecure", "--listen", "0.0.0.0:"+port, "--advertise", own, "--work-dir", filepath.Join(dir, "m"))
	testenv.Eventually(t, "it answers when that is allowed", func() bool {
		rows := list[server.MemberRow](t, "members", "--master", own)
		return len(rows) == 1 && rows[0].Leader
	})
}

// The nodes of a cluster whose certificates say what they are for. With a slave's, which its tasks may come by, nobody is anything else.
func TestASlavesCertificateIsGoodForASlaveAlone(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	ours := newAuthority(t)
	as := func(name string) []string { return append(ours.flags(ours.ca(), name), "--tls-domain", "east") }
	c := startCluster(t, 1, 0, as("master.east")...)
	at := reservePorts(t, 2)
	startNode(t, c.dir, "slave", slices.Concat([]string{"slave", "--listen", at[0], "--master", c.seeds, "--work-dir", filepath.Join(c.dir, "slave")}, as("slave.east"))...)
	c.tls = as("operator.east")
	testenv.Eventually(t, "the slave is there", func() bool { return len(c.members()) == 2 })

	file := filepath.Join(c.dir, "saved")
	thief := ours.flags(ours.ca(), "slave.east@stolen")
	command := func(tls []string, command ...string) (string, int) {
		_, errs, code := runMeros(t, slices.Concat(command[:1], []string{"--master", c.seeds}, tls, command[1:])...)
		return errs, code
	}
	files := func(tls []string) int {
		f := &cmdutil.TLSFlags{CA: tls[1], Cert: tls[3], Key: tls[5]}
		config, err := f.Config()
		require.NoError(t, err)
		status, _ := web{"https://" + at[0], config}.call(http.MethodGet, "/containers", "")
		return status
	}
	errs, code := command(thief, "run", "--", "true")
	require.Equal(t, 1, code, errs)
	require.Contains(t, errs, `"slave.east" is not allowed framework.subscribe`)
	errs, code = command(thief, "members", "--token")
	require.Equal(t, 1, code, errs)
	require.Contains(t, errs, "is not allowed master.manage")
	for _, name := range []string{"slave.east@another", "framework.east@another"} {
		errs, code = command(ours.flags(ours.ca(), name), "weight", "web", "2")
		require.Equal(t, 1, code, errs)
		require.Contains(t, errs, "is not allowed role.set")
	}
	errs, code = command(c.tls, "weight", "web", "2")
	require.Zero(t, code, errs)
	_, errs, code = runMeros(t, slices.Concat([]string{"snapshot", "save", file, "--master", c.seeds}, thief)...)
	require.Equal(t, 1, code, errs)
	require.Contains(t, errs, "is not allowed snapshot.save")
	require.NoFileExists(t, file)
	require.Equal(t, http.StatusForbidden, files(thief))
	scheduler := func(tls []string) (int, string) {
		config, err := (&cmdutil.TLSFlags{CA: tls[1], Cert: tls[3], Key: tls[5]}).Config()
		require.NoError(t, err)
		return web{"https://" + c.seeds, config}.call(http.MethodPost, "/api/v1/scheduler", `{"type":"TEARDOWN","framework_id":{"value":"f-1"}}`)
	}
	status, text := scheduler(thief)
	require.Equal(t, http.StatusForbidden, status, text)
	require.Contains(t, text, "is not allowed framework.subscribe")
	status, text = scheduler(as("framework.east"))
	require.Equal(t, http.StatusBadRequest, status, text)
	require.Contains(t, text, "is not subscribed at this master")
	errs, code = command(append(thief, "--tls-domain", "east"), "run", "--", "true")
	require.Equal(t, 2, code, errs)
	require.Contains(t, errs, "must have the DNS name framework.east")

	for _, name := range []string{"framework.east", "operator.east"} {
		errs, code = command(as(name), "run", "--cpus", "0.1", "--mem", "32", "--", "true")
		require.Zero(t, code, errs)
		require.Equal(t, http.StatusOK, files(as(name)))
	}
	c.save(file)
	second := reservePorts(t, 1)[0]
	c.byToken("second", second, c.token(), as("master.east@second")...)
	c.hasVote(second)
	c.tls = as("framework.east")
	_, chronos := c.serve("chronos")
	chronos.gets(t, http.StatusOK, http.MethodGet, "/v1/scheduler/jobs", "")
	config, err := (&cmdutil.TLSFlags{CA: thief[1], Cert: thief[3], Key: thief[5]}).Config()
	require.NoError(t, err)
	status, answer := web{chronos.url, config}.call(http.MethodGet, "/v1/scheduler/jobs", "")
	require.Equal(t, http.StatusForbidden, status, answer)
	status, answer = web{chronos.url, config}.call(http.MethodPost, "/v1/scheduler/iso8601", `{"name":"x","command":"true"}`)
	require.Equal(t, http.StatusForbidden, status, "a job can run commands on all slaves: %s", answer)

	stranger := startNode(t, c.dir, "stranger", slices.Concat([]string{"slave", "--listen", at[1], "--master", c.seeds, "--work-dir", filepath.Join(c.dir, "stranger")},
		ours.flags(ours.ca(), "framework.east"))...)
	testenv.Eventually(t, "a framework is no slave", func() bool { return strings.Contains(stranger.said(), `is not allowed slave.register`) })
	require.Len(t, c.members(), 3)
}
