//go:build integration

package systemd

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	masterUnit = "/etc/systemd/system/meros-master.service"
	masterDir  = "/var/lib/meros-master"
)

func TestRestoreInVM(t *testing.T) {
	for _, test := range []string{"TestRestoreNewInstall", "TestRestoreDynamicUser"} {
		guest := newGuest(t)
		guest.Copy("/backups.md", "../../../docs/backups.md")
		guest.Boot(test)
	}
}

func TestRestoreNewInstall(t *testing.T) {
	inGuest(t)
	installWithBackups(t)
	restoreByTheManual(t)
	require.NoDirExists(t, "/var/lib/private/meros-master")
}

// The master was installed with an earlier unit, and is restored before and after an upgrade.
func TestRestoreDynamicUser(t *testing.T) {
	inGuest(t)
	const shipped, script = "/deploy/systemd/meros-master.service", "/deploy/install"
	unit, install := read(t, shipped), read(t, script)
	write(t, shipped, strings.Replace(unit, "User=meros-master", "DynamicUser=yes", 1))
	write(t, script, strings.Replace(install, "systemd-sysusers", "true", 1))
	installWithBackups(t)
	restoreByTheManual(t)

	write(t, shipped, unit)
	write(t, script, install)
	run(t, script, "/kit", "init", "127.0.0.1")
	require.Equal(t, unit, read(t, masterUnit))
	restoreByTheManual(t)
	_, err := os.Readlink(masterDir)
	require.NoError(t, err, "the upgrade has moved the data")
}

func installWithBackups(t *testing.T) {
	t.Chdir("/root")
	public := regexp.MustCompile(`age1\w{50,}`).FindString(run(t, "/kit/meros", "backup", "key", "backup.key"))
	require.NoError(t, os.MkdirAll("/mnt/backups", 0o755))
	require.NoError(t, os.Chmod("/mnt/backups", 0o777)) // the master's user does not exist yet
	command := regexp.MustCompile(`ExecStart=.*`).FindString(read(t, "/deploy/systemd/meros-master.service"))
	write(t, masterUnit+".d/backups.conf", "[Service]\nReadWritePaths=/mnt/backups\nExecStart=\n"+command+" --backup /mnt/backups --backup-key "+public+"\n")
	printed := run(t, "/deploy/install", "/kit", "init", "127.0.0.1")
	run(t, "meros", "login", regexp.MustCompile(`meros login (\S+)`).FindStringSubmatch(printed)[1])
}

// restoreByTheManual runs the lines of docs/backups.md that begin with sudo.
func restoreByTheManual(t *testing.T) {
	awaitOutput(t, "wrote backup", "backup", "create")
	steps := regexp.MustCompile(`(?m)^sudo (.*)`).FindAllStringSubmatch(read(t, "/backups.md"), -1)
	require.NotEmpty(t, steps)
	for _, step := range steps {
		run(t, "sh", "-c", strings.ReplaceAll(step[1], "10.0.0.1", "127.0.0.1"))
	}
	awaitOutput(t, "the cluster is resumed", "resume", "--yes")
	require.Equal(t, "NRestarts=0\n", run(t, "systemctl", "show", "--property=NRestarts", "meros-master"))
	former, _ := filepath.Glob("/var/lib/meros-former.*/raft.db")
	require.NotEmpty(t, former, "the former log is kept")
}

func awaitOutput(t *testing.T, want string, args ...string) {
	t.Helper()
	await(t, want, func() bool {
		out, _ := exec.Command("meros", args...).CombinedOutput()
		return strings.Contains(string(out), want)
	})
}
