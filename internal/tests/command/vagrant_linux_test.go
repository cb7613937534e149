package command

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// kit/commands is left from an earlier vagrant up. A one-line script stands in for deploy/install.
func TestVagrantInit(t *testing.T) {
	for name, c := range map[string]struct {
		install, want               string
		installed, otherRuns, fails bool
	}{
		"AfterDestroy":         {install: "echo $*", want: "kit init 127.0.0.1\n"},
		"ProvisionedAgain":     {install: "true", want: "old", installed: true, otherRuns: true},
		"OnlyThisOneDestroyed": {install: "echo new", want: "old", otherRuns: true, fails: true},
		"FailsBeforeItsTokens": {install: "false", want: "old", fails: true},
		"FailsAfterItsTokens":  {install: "echo new; false", want: "new\n", fails: true},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			other, err := net.Listen("tcp", "127.0.0.1:0")
			require.NoError(t, err)
			defer other.Close()

			script := `mkdir -p kit deploy var/lib/meros-master/pki; printf old > kit/commands
				printf '#!/bin/sh\n%s\n' "$1" > deploy/install; chmod +x deploy/install; `
			if c.installed {
				script += "touch var/lib/meros-master/pki/identity.pem; "
			}
			script += `DESTDIR=. bash -c "$0" vagrant-init 127.0.0.1 `
			if c.otherRuns {
				script += other.Addr().String()
			}
			cmd := exec.Command("sh", "-c", script, deployed(t, "vagrant-init"), c.install)
			cmd.Dir = dir
			out, err := cmd.CombinedOutput()
			assert.Equal(t, c.fails, err != nil, "%s", out)

			commands, err := os.ReadFile(filepath.Join(dir, "kit/commands"))
			require.NoError(t, err)
			assert.Equal(t, c.want, string(commands))
		})
	}
}
