package postgres

import (
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/ports"
	"github.com/meros-project/meros/internal/testutil/proc"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// A Server listens on loopback only, trusts its clients, and does not flush to disk.
type Server struct {
	// URL names an empty database and its superuser.
	URL string
}

// Start makes the test an integration test, and returns a server that runs until the test ends.
func Start(t testing.TB) *Server {
	t.Helper()
	bin, err := programDir()
	testenv.Require(t, err)
	dir, err := os.MkdirTemp("", "postgres") // another user could not enter t.TempDir
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	owner := serverUser(t, dir)
	command := func(program string, args ...string) *exec.Cmd {
		cmd := exec.Command(filepath.Join(bin, program), args...)
		cmd.Dir = dir
		cmd.Env = []string{"LC_ALL=C"}
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: owner}
		return cmd
	}
	out, err := command("initdb", "-D", "data", "-U", "test", "-A", "trust", "-E", "UTF8", "--no-sync").CombinedOutput()
	require.NoError(t, err, "%s", out)

	port, err := ports.Keep()
	require.NoError(t, err)
	t.Cleanup(port.Free)
	number, log := strconv.Itoa(port.Number()), filepath.Join(dir, "log")
	serve := command("postgres", "-D", "data", "-h", "127.0.0.1", "-p", number, "-k", "", "-F")
	serve.SysProcAttr.Pdeathsig = syscall.SIGQUIT
	server, err := proc.OnOwnThread(func() (*proc.Process, error) { return proc.Start(serve, log) })
	require.NoError(t, err)
	t.Cleanup(func() {
		_ = server.Signal(syscall.SIGQUIT) // unlike SIGKILL, it also ends the server's children
		server.Wait()
	})
	testenv.Eventually(t, "the start of PostgreSQL", func() bool {
		require.True(t, server.Running(), "PostgreSQL has ended: %s", proc.Tail(log, 4096))
		return command("pg_isready", "-h", "127.0.0.1", "-p", number, "-U", "test", "-d", "postgres").Run() == nil
	})
	return &Server{URL: fmt.Sprintf("postgres://test@%s/postgres?sslmode=disable", port.Address())}
}

// programDir also looks where Debian keeps the server's programs, which is not on PATH.
func programDir() (string, error) {
	if found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb"); len(found) > 0 {
		return filepath.Dir(found[len(found)-1]), nil
	}
	path, err := exec.LookPath("initdb")
	if err != nil {
		return "", err
	}
	path, err = filepath.EvalSymlinks(path)
	return filepath.Dir(path), err
}

// serverUser returns nil unless the test runs as root, which PostgreSQL refuses. It then gives dir
// to the user nobody.
func serverUser(t testing.TB, dir string) *syscall.Credential {
	if os.Geteuid() != 0 {
		return nil
	}
	nobody, err := user.Lookup("nobody")
	require.NoError(t, err)
	uid, err := strconv.Atoi(nobody.Uid)
	require.NoError(t, err)
	gid, err := strconv.Atoi(nobody.Gid)
	require.NoError(t, err)
	require.NoError(t, os.Chown(dir, uid, gid))
	return &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
}
