package chronos

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/ports"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// eximConfig queues what it accepts and has no routers, so nothing is delivered anywhere. It
// refuses the user "gone", and defers "grey" until the file "open" exists.
const eximConfig = `primary_hostname = localhost
keep_environment =
spool_directory = DIR/spool
log_file_path = DIR/spool/%slog
pid_file_path = DIR/spool/pid
notifier_socket =
log_selector = +received_recipients
local_interfaces = 127.0.0.1
daemon_smtp_ports = PORT
tls_advertise_hosts = *
tls_certificate = DIR/server.pem
queue_only = true
acl_smtp_rcpt = recipients
begin acl
recipients:
  deny local_parts = gone
  defer local_parts = grey
        condition = ${if exists{DIR/open}{no}{yes}}
  accept
`

// startExim runs Exim on loopback with a self-signed certificate.
func startExim(t *testing.T) (address, dir string, certificate *x509.Certificate) {
	source := httptest.NewTLSServer(nil)
	source.Close()
	key, err := x509.MarshalPKCS8PrivateKey(source.TLS.Certificates[0].PrivateKey)
	require.NoError(t, err)
	pair := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: source.Certificate().Raw}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)

	port, err := ports.Keep()
	require.NoError(t, err)
	t.Cleanup(port.Free)
	address, dir = port.Address(), testenv.WorkDir(t)
	_, number, _ := net.SplitHostPort(address)
	config := filepath.Join(dir, "exim.conf")
	require.NoError(t, os.WriteFile(config, []byte(strings.NewReplacer("DIR", dir, "PORT", number).Replace(eximConfig)), 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "server.pem"), pair, 0o644))
	require.NoError(t, os.Mkdir(filepath.Join(dir, "spool"), 0o777))
	require.NoError(t, os.Chmod(filepath.Join(dir, "spool"), 0o777))

	exim := exec.Command("exim4", "-C", config, "-bdf")
	exim.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // it forks
	require.NoError(t, exim.Start())
	t.Cleanup(func() {
		_ = syscall.Kill(-exim.Process.Pid, syscall.SIGKILL)
		_ = exim.Wait()
	})
	testenv.Eventually(t, "Exim listens", func() bool {
		log, _ := os.ReadFile(filepath.Join(dir, "spool", "mainlog"))
		return strings.Contains(string(log), "listening for SMTP")
	})
	return address, dir, source.Certificate()
}

func TestMail_RealServer(t *testing.T) {
	testenv.Root(t)
	testenv.Programs(t, "exim4")
	address, dir, certificate := startExim(t)
	accepted := func(user string) int {
		log, err := os.ReadFile(filepath.Join(dir, "spool", "mainlog"))
		require.NoError(t, err)
		return strings.Count(string(log), " for "+user+"@example.org")
	}
	m := Mail{Server: address, From: "chronos@example.org"}
	notice := Notice{Subject: "failed", To: []string{"gone@example.org", "no address", "grey@example.org", "ann@example.org"}}
	require.ErrorContains(t, m.Notify(t.Context(), notice), "--mail-ca")

	m.TLS = &tls.Config{RootCAs: x509.NewCertPool()}
	m.TLS.RootCAs.AddCert(certificate)
	err := m.Notify(t.Context(), notice)
	require.ErrorContains(t, err, `mail to "gone@example.org"`)
	require.ErrorContains(t, err, `mail to "no address"`)
	temporary, ok := errors.AsType[*temporaryError](err)
	require.True(t, ok, err)
	require.Equal(t, []string{"grey@example.org"}, temporary.to)

	require.NoError(t, os.WriteFile(filepath.Join(dir, "open"), nil, 0o644))
	m.TLS, notice.To = &tls.Config{InsecureSkipVerify: true}, temporary.to
	require.NoError(t, m.Notify(t.Context(), notice))
	require.Equal(t, []int{0, 1, 1}, []int{accepted("gone"), accepted("grey"), accepted("ann")})
}
