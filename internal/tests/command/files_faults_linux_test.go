//go:build integration

package command

import (
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// killWhen starts a command, and kills it once a file matches the pattern.
func (u fileUser) killWhen(pattern string, args ...string) {
	u.t.Helper()
	cmd := exec.Command(binary, args...)
	cmd.Dir, cmd.Env = u.dir, append(os.Environ(), u.env...)
	defer harness.Background(u.t, cmd).Kill()
	testenv.Eventually(u.t, pattern+" exists", func() bool {
		found, _ := filepath.Glob(pattern)
		return len(found) > 0
	})
}

// throttled returns the address of a proxy that passes only the first MiB in each direction of a connection.
func throttled(t *testing.T, to string) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = ln.Close() })
	go func() {
		for {
			near, err := ln.Accept()
			if err != nil {
				return
			}
			go func() {
				defer near.Close()
				far, err := net.Dial("tcp", to)
				if err != nil {
					return
				}
				defer far.Close()
				go io.CopyN(near, far, 1<<20)
				_, _ = io.CopyN(far, near, 1<<20)
				_, _ = io.Copy(io.Discard, near)
			}()
		}
	}()
	return ln.Addr().String()
}

func TestFiles_Faults(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c := startCluster(t, 1, 1)
	u, store, slow := newFileUser(t, c), filepath.Join(c.dir, "master-1", "files"), throttled(t, c.seeds)

	t.Log("an interrupted upload and download are repeated")
	u.sh(true, "echo small >small; head -c 3000000 /dev/urandom >large; meros submit --in small --wait -- true")
	u.killWhen(store+"/*/*/.partial-*", "submit", "--master", slow, "--id", "both", "--in", "small", "--in", "large", "--", "true")
	assert.Contains(t, u.sh(true, `meros submit --id both --in small --in large --out d --wait -- sh -c 'mkdir -p d/e; mv large d/e; chmod 555 d/e d'`),
		"uploading 1 file,")
	u.killWhen(u.dir+"/got/d/e/.meros-fetch-*", "fetch", "--master", slow, "both", "got")
	assert.Equal(t, "large\n", u.sh(true, "meros fetch both got 2>/dev/null; cmp large got/d/e/large; ls -A got/d/e"))
	assert.Equal(t, "555\n555\n", u.sh(true, "umask 22; meros fetch both modes 2>/dev/null; stat -c %a modes/d modes/d/e; chmod -R u+w modes"))

	t.Log("a job whose outputs were not stored has its exit status")
	u.sh(false, "meros submit --id absent --wait --out none -- true")
	absent := u.batchJob("absent")
	assert.Equal(t, []any{"output", new(0)}, []any{string(absent.Reason), absent.ExitStatus})
	assert.Contains(t, absent.Error, `the output "none" is missing`)

	t.Log("the inputs of a forgotten job can be collected at once")
	u.sh(true, "echo once >once; meros submit --id once --in once --wait -- true; meros files collect --unused-for 0s")
	assert.Contains(t, u.sh(true, "meros batch forget once; meros files collect"), "used within that time: 2;")
	assert.Regexp(t, "(?s)deleted 2 files.*keeps no copy", u.sh(true, "meros files collect --unused-for 0s"))
	u.sh(true, "meros submit --id reader --hold --in batch:both -- true")
	assert.Contains(t, u.sh(false, "meros batch forget both"), `the job "reader" has not ended`)

	t.Log("the manual's backup and restore")
	u.sh(false, "meros submit --id failed --store-logs --wait -- sh -c 'echo out; echo why >&2; exit 3'")
	u.sh(true, "meros snapshot save saved; cp -a "+store+" copy")
	c.slaves[0].kill()
	c.masters[c.seeds].kill()
	require.NoError(t, os.RemoveAll(store))
	restored := filepath.Join(c.dir, "restored")
	u.sh(true, "meros snapshot restore saved --work-dir "+restored+" --advertise "+c.seeds+"; cp -a copy "+restored+"/files")
	startNode(t, c.dir, "restored", "master", "--listen", c.seeds, "--work-dir", restored)
	testenv.Eventually(t, "the jobs are back", func() bool { _, err := u.try("batch", "show", "both"); return err == nil })
	u.sh(true, "meros fetch both again; chmod -R u+w again; cmp large again/d/e/large")
	u.sh(true, "meros resume --yes")
	assert.Contains(t, u.sh(false, "meros files collect"), "meros files resume")
	u.sh(true, "meros files resume; meros files collect")

	t.Log("stored logs need no slave")
	const awaitsSlave = `(meros: the new leader has not yet heard from 1 of 1 slaves.*\n)?`
	assert.Regexp(t, "^"+awaitsSlave+"out\nmeros: the last lines of the standard error of failed:\n  why\n$", u.sh(true, "meros logs failed"))
}

func TestFiles_DevNeedsNoSetUp(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	ports := reservePorts(t, 2)
	c := &cluster{t: t, dir: folder(t), seeds: ports[0]}
	c.slaves = append(c.slaves, startNode(t, c.dir, "dev", "dev", "--listen", ports[0], "--slave-listen", ports[1], "--work-dir", c.dir+"/dev"))
	u := newFileUser(t, c)
	require.Contains(t, u.sh(true, "echo hello >f; meros submit --id a --in f --out g --wait -- cp f g; meros fetch a; cat g"), "hello\n")
}
