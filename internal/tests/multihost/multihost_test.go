//go:build linux && integration

package multihost

import (
	"bytes"
	"context"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/netns"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestMain(m *testing.M) {
	Framework()
	os.Exit(m.Run())
}

func needLab(t *testing.T) {
	t.Helper()
	testenv.Integration(t)
	require.Empty(t, Missing(), "missing prerequisite")
	harness.Admit(t)
}

// TestManyHostsSurviveFaults is a short run; the command in the folder run is the long one.
func TestManyHostsSurviveFaults(t *testing.T) {
	needLab(t)
	report, err := Run(t.Context(), Config{Seed: 1, Time: 45 * time.Second, Out: t.Output()})
	require.NoError(t, err)
	require.Empty(t, report.Wrong)
	require.NotEmpty(t, report.Results)
	require.Positive(t, report.Started)
	require.Empty(t, harness.Left(), "nothing of the lab is left on the machine")
}

// TestAnInterruptedLabLeavesNothing ends a lab in its beginning: everything goes.
func TestAnInterruptedLabLeavesNothing(t *testing.T) {
	needLab(t)
	ctx, cancel := context.WithCancel(t.Context())
	var out bytes.Buffer
	stop := writerFunc(func(p []byte) (int, error) {
		if strings.Contains(string(p), "fault ") {
			cancel()
		}
		return out.Write(p)
	})
	_, err := Run(ctx, Config{Seed: 2, Time: time.Hour, Kinds: []Kind{Halves}, Out: stop})
	require.ErrorIs(t, err, context.Canceled, out.String())
	require.Empty(t, harness.Left())
}

type writerFunc func(p []byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

func TestTheBridgePartsWhomItIsTold(t *testing.T) {
	needLab(t)
	c := harness.New(t)
	n, err := newNetwork(c.Prefix())
	require.NoError(t, err)
	for _, name := range []string{"m1", "s2"} {
		var ln net.Listener
		require.NoError(t, n.Node(name).Do(func() (err error) {
			ln, err = net.Listen("tcp", ":5050")
			return err
		}))
		t.Cleanup(func() { ln.Close() })
		go func() {
			for {
				c, err := ln.Accept()
				if err != nil {
					return
				}
				c.Close()
			}
		}()
	}
	reach := func(from netns.Space, to string) bool {
		return from.Do(func() error {
			c, err := net.DialTimeout("tcp", to+":5050", 500*time.Millisecond)
			if err == nil {
				c.Close()
			}
			return err
		}) == nil
	}
	m1, s2 := address("m1", false), address("s2", false)
	open := func() bool { return reach(n.Node("m1"), s2) && reach(n.Node("s2"), m1) }
	testenv.Eventually(t, "all hear each other", open)
	for _, f := range []Fault{
		{Kind: Halves, Nodes: []string{"m1", "m2"}, Others: []string{"s2", "m3"}},
		{Kind: OneWay, Nodes: []string{"s2"}}, // no connection comes about when one side hears nothing
		{Kind: LeaderAlone, Nodes: []string{"m1"}},
	} {
		require.NoError(t, n.Filter(f.rules(allAddresses())...), f.Kind)
		require.False(t, reach(n.Node("m1"), s2), f.Kind)
		require.False(t, reach(n.Node("s2"), m1), f.Kind)
		testenv.Eventually(t, "the lab itself is parted from nobody by "+string(f.Kind), func() bool { return reach(n.Bridge, m1) })
		require.NoError(t, n.Filter())
		testenv.Eventually(t, "all hear each other again", open)
	}
	require.NoError(t, n.Filter(Fault{Kind: Loss, Percent: 50}.rules(allAddresses())...))
	testenv.Eventually(t, "a packet is lost", func() bool { return !open() })
	testenv.Eventually(t, "one is not", func() bool { return reach(n.Node("m1"), s2) })
	require.NoError(t, n.Filter(Fault{Kind: Halves, Nodes: []string{"m2"}, Others: []string{"s2"}}.rules(allAddresses())...))
	testenv.Eventually(t, "others are not parted", open)

	require.NoError(t, n.Move("s2", address("s2", true)))
	testenv.Eventually(t, "it is at its other address", func() bool { return reach(n.Node("m1"), address("s2", true)) })
	require.False(t, reach(n.Node("m1"), s2))
}

func TestAProcessThatEndsByItselfIsNoted(t *testing.T) {
	needLab(t)
	c := harness.New(t)
	n, err := newNetwork(c.Prefix())
	require.NoError(t, err)
	dir := t.TempDir()
	blamed := make(chan string, 100)
	p := &process{name: "m1", space: n.Node("m1"), log: filepath.Join(dir, "log"), blame: func(s string) { blamed <- s },
		command: func() []string { return []string{"sh", "-c", "echo once >> runs; echo the reason; exit 3"} }}
	p.excuse(true)
	require.NoError(t, p.start())
	testenv.Eventually(t, "it is started again", func() bool {
		runs, _ := os.ReadFile(filepath.Join(dir, "runs"))
		return strings.Count(string(runs), "once") >= 2
	})
	require.Empty(t, blamed)
	p.excuse(false)
	require.Contains(t, <-blamed, "m1 has ended by itself (exit status 3): the reason")
	p.kill()
	p.wg.Wait()

	for len(blamed) > 0 {
		<-blamed
	}
	p.command = func() []string { return []string{"sleep", "1000"} }
	require.NoError(t, p.start())
	for range 50 { // one that is killed, and another that is started at once
		p.kill()
		require.NoError(t, p.start())
	}
	p.kill()
	p.wg.Wait()
	require.Empty(t, blamed)
}
