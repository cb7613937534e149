package store_test

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// masterOf names the master to a process that is an instance.
const masterOf = "MEROS_TEST_STORE_MASTER"

func TestMain(m *testing.M) {
	if address := os.Getenv(masterOf); address != "" {
		testenv.ExitWithParent()
		if err := instance(address); err != nil {
			fmt.Println("error", err)
		}
		return
	}
	goleak.VerifyTestMain(m)
}

// instance counts in the store for as long as it leads, and prints each number that was answered.
func instance(address string) error {
	s := store.InCluster()
	var next func(e store.Entry)
	next = func(e store.Entry) {
		n := uint64(1)
		if e.Revision != 0 {
			n += binary.BigEndian.Uint64(e.Value)
		}
		e.Value = binary.BigEndian.AppendUint64(nil, n)
		s.Commit([]store.Change{{Key: "count", Value: e.Value, If: store.At(e.Revision)}}, func(revision uint64, err error) {
			if err != nil {
				fmt.Println("error", err)
				return
			}
			fmt.Println("stored", n)
			e.Revision = revision
			next(e)
		})
	}
	cfg := framework.Config{Name: "counter", StandBy: true, Masters: []string{address}}
	return framework.Run(context.Background(), cfg, framework.Funcs{OnSubscribed: func(_ context.Context, session *framework.Session) error {
		store.Bind(s, session)
		s.List("count", func(entries []store.Entry, err error) {
			var e store.Entry
			n := uint64(0)
			if len(entries) > 0 {
				e, n = entries[0], binary.BigEndian.Uint64(entries[0].Value)
			}
			fmt.Println("leads", n, err == nil)
			next(e)
		})
		return nil
	}})
}

// A process is an instance, with what it prints.
type process struct {
	t    *testing.T
	cmd  *exec.Cmd
	out  *bufio.Reader
	kill func()
}

func startInstance(t *testing.T, master string) *process {
	t.Helper()
	cmd := testenv.Child(masterOf + "=" + master)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	p := &process{t: t, cmd: cmd, out: bufio.NewReader(out)}
	done := false
	p.kill = func() {
		if !done {
			done = true
			_ = cmd.Process.Kill()
			_, _ = io.Copy(io.Discard, p.out)
			_ = cmd.Wait()
		}
	}
	t.Cleanup(p.kill)
	return p
}

// leads waits until the process leads, and returns the number that it has found.
func (p *process) leads() (n uint64) {
	p.t.Helper()
	p.read("leads %d true", &n)
	return n
}

// stored reads so many answers and returns the last.
func (p *process) stored(answers int) (n uint64) {
	p.t.Helper()
	for range answers {
		p.read("stored %d", &n)
	}
	return n
}

func (p *process) read(format string, n *uint64) {
	p.t.Helper()
	line, err := p.out.ReadString('\n')
	require.NoError(p.t, err)
	_, err = fmt.Sscanf(line, format, n)
	require.NoError(p.t, err, line)
}
