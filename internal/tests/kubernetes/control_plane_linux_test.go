//go:build soak

package kubernetes

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/netns"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

const bin = "/var/cache/meros/kubernetes/bin" // filled by .ci/install --soak

const kubeconfig = `apiVersion: v1
kind: Config
current-context: test
clusters: [{name: test, cluster: {server: "https://127.0.0.1:6443", certificate-authority: certs/apiserver.crt}}]
users: [{name: test, user: {token: %s}}]
contexts: [{name: test, context: {cluster: test, user: test, namespace: product}}]
`

type controlPlane struct {
	t *testing.T
	*harness.Cluster
	space netns.Space
}

func startControlPlane(t *testing.T) controlPlane {
	testenv.Root(t)
	testenv.Programs(t, "ip", bin+"/etcd", bin+"/kube-apiserver", bin+"/kube-controller-manager", bin+"/kubectl")
	claim := harness.New(t)
	c := controlPlane{t: t, Cluster: claim, space: netns.Space(claim.Prefix() + "kube")}
	require.NoError(t, netns.Tool("", "ip", "netns", "add", string(c.space)))
	require.NoError(t, c.space.IP("link set lo up"))

	key, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	token := rand.Text()
	c.write("accounts.key", string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})))
	c.write("tokens.csv", token+",admin,admin,system:masters\n")
	c.write("kubeconfig", fmt.Sprintf(kubeconfig, token))

	c.start("etcd", "--data-dir=etcd", "--listen-client-urls=http://127.0.0.1:2379", "--advertise-client-urls=http://127.0.0.1:2379",
		"--listen-peer-urls=http://127.0.0.1:2380")
	c.start("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
		"--endpoint-reconciler-type=none", "--cert-dir=certs", "--token-auth-file=tokens.csv", "--authorization-mode=RBAC",
		"--service-cluster-ip-range=10.96.0.0/24", "--service-account-issuer=https://127.0.0.1:6443",
		"--service-account-key-file=accounts.key", "--service-account-signing-key-file=accounts.key")
	c.await("kubectl get --raw /readyz", "ok")
	c.start("kube-controller-manager", "--kubeconfig=kubeconfig", "--secure-port=0", "--leader-elect=false",
		"--controllers=statefulset,serviceaccount,disruption", "--flex-volume-plugin-dir=plugins")
	return c
}

func (c controlPlane) write(name, text string) {
	path := filepath.Join(c.Dir, name)
	require.NoError(c.t, os.MkdirAll(filepath.Dir(path), 0o700))
	require.NoError(c.t, os.WriteFile(path, []byte(text), 0o600))
}

// command inherits no variable, so that it knows of no other cluster and no proxy.
func (c controlPlane) command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Dir = c.Dir
	cmd.Env = []string{"PATH=" + bin + ":/usr/bin:/bin", "HOME=" + c.Dir, "KUBECONFIG=" + filepath.Join(c.Dir, "kubeconfig")}
	return cmd
}

func (c controlPlane) start(program string, args ...string) {
	c.MustStart(c.t, program, c.space, c.command(filepath.Join(bin, program), args...))
}

func (c controlPlane) try(script string) (string, error) {
	var out []byte
	err := c.space.Do(func() (err error) {
		out, err = c.command("sh", "-ec", script).CombinedOutput()
		return err
	})
	return strings.TrimSpace(string(out)), err
}

func (c controlPlane) run(script string) string {
	c.t.Helper()
	out, err := c.try(script)
	require.NoError(c.t, err, "%s\n%s", script, out)
	return out
}

// await repeats a script until it prints want.
func (c controlPlane) await(script, want string) {
	c.t.Helper()
	poll := harness.Poll{Timeout: 3 * testenv.Timeout, Pause: 500 * time.Millisecond} // the API server is slow to start on a busy machine
	var out string
	err := poll.Until(c.t.Context(), script+" prints "+want, func() bool {
		out, _ = c.try(script)
		return out == want
	})
	require.NoError(c.t, err, out)
}
