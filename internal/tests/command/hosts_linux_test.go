package command

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

// TestHostFaults runs testdata/host-faults.sh in namespaces with their own network and /etc.
func TestHostFaults(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	testenv.Programs(t, "nft", "iptables", "ip", "curl")
	dir := folder(t)
	require.NoError(t, os.Chmod(dir, 0o755))
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "testdata/host-faults.sh", binary, dir)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWNET, Unshareflags: syscall.CLONE_NEWNS}
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
}

func TestDoctor_ClockAndCertificate(t *testing.T) {
	t.Parallel()
	late := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Date", time.Now().Add(-time.Hour).UTC().Format(http.TimeFormat))
	}))
	defer late.Close()
	dir := t.TempDir()
	args := []string{"doctor", "master", "--dns-resolver", "127.0.0.1:1", "--work-dir", dir + "/new"}
	out, err := exec.Command(binary, append(args, "--master", late.Listener.Addr().String()+",127.0.0.1:1")...).Output()
	require.EqualError(t, err, "exit status 1")
	require.Regexp(t, `(?s)warning +resolver.*MiB free.*takes.*error +clock.*NTP.*ok +master.*warning +master +127.0.0.1:1:`, string(out))
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, left)

	user := newUser(t)
	require.Regexp(t, `skipped +certificate.*\nskipped +master.*\nskipped +clock`, user.must(args...))
	user.must("init", "--work-dir", dir+"/new", "--listen", reservePorts(t, 1)[0])
	require.Regexp(t, `"check": *"certificate",\s*"result": *"ok"`, user.must(append(args, "--json")...))
	require.Regexp(t, `warning +master +127.0.0.1:2:`, user.must(append(args, "--master", "127.0.0.1:2")...))
}

func TestInstall_KeepsTheOperatorsSettings(t *testing.T) {
	t.Parallel()
	machine := t.TempDir()
	install := func(masters string) string { return installed(t, machine, "slave", "10.0.0.4", masters) }
	env, units := machine+"/etc/meros/slave.env", machine+"/etc/systemd/system/"
	require.NoError(t, os.WriteFile(env, []byte(install("10.0.0.1")+"# mine\nA=b\\n $c"), 0o600))
	shell(t, "sed -i '/^ExecStart/s/$/ --zone a/' "+units+"meros-slave.service")
	shell(t, "echo older | tee "+units+"meros-tasks.service | cksum >> "+machine+"/etc/meros/units.cksum")
	for range 2 {
		require.Equal(t, "MEROS_LISTEN=10.0.0.4:5051\nMEROS_MASTERS=10.0.0.2:5050\nMEROS_DISCOVERY=auto\n# mine\nA=b\\n $c\n", install("10.0.0.2"))
		require.Contains(t, shell(t, "cat "+units+"meros-slave.service"), "--zone a")
		require.FileExists(t, units+"meros-slave.service.new")
		require.Contains(t, shell(t, "cat "+units+"meros-tasks.service"), "Delegate=yes", "a unit without edits is upgraded")
	}
}
