package harness

import (
	"os/exec"
	"testing"
	"time"

	"github.com/meros-project/meros/internal/testutil/ports"
	"github.com/meros-project/meros/internal/testutil/proc"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// New calls Admit and opens a cluster. When the test ends, it prints the logs after a failure, and
// removes the cluster.
func New(t *testing.T) *Cluster {
	t.Helper()
	Admit(t)
	c, err := Open()
	must(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.Logs())
		}
		must(t, c.Remove())
	})
	return c
}

// Address returns a loopback address that nobody else is given until the test ends.
func Address(t testing.TB) string {
	t.Helper()
	port, err := ports.Keep()
	must(t, err)
	t.Cleanup(port.Free)
	return port.Address()
}

// MustStart is Start that fails the test after an error.
func (c *Cluster) MustStart(t testing.TB, name string, host Host, cmd *exec.Cmd) *proc.Process {
	t.Helper()
	p, err := c.Start(name, host, cmd)
	must(t, err)
	return p
}

// Background starts a command that needs no cluster of its own, and kills it when the test ends.
func Background(t testing.TB, cmd *exec.Cmd) *proc.Process {
	t.Helper()
	p, err := proc.Start(cmd, "")
	must(t, err)
	t.Cleanup(p.Kill)
	return p
}

// MustOutput is Output on Local that fails the test after an error.
func MustOutput(t testing.TB, cmd *exec.Cmd) string {
	t.Helper()
	out, err := Output(Local, cmd)
	must(t, err)
	return out
}

// ExitCode waits for a process to end. It returns -1 if a signal has ended it.
func ExitCode(t testing.TB, name string, p *proc.Process) int {
	t.Helper()
	select {
	case <-p.Done():
	case <-time.After(testenv.Timeout):
		t.Fatalf("%s does not end", name)
	}
	return p.Wait().ExitCode()
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
