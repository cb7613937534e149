package testenv

import (
	"fmt"
	"io"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestMain(m *testing.M) {
	switch os.Getenv("MEROS_TEST_ROLE") {
	case "parent":
		ExitWithParent()
		child := Child("MEROS_TEST_ROLE=child")
		child.Stdin, child.Stdout = os.Stdin, os.Stdout
		_ = child.Run()
	case "child": // echoes, and so ends with the test even if ExitWithParent is broken
		ExitWithParent()
		_, _ = io.Copy(os.Stdout, os.Stdin)
	default:
		os.Exit(m.Run())
	}
}

func TestExitWithParent(t *testing.T) {
	pipe := func() (r, w *os.File) {
		r, w, err := os.Pipe()
		require.NoError(t, err)
		t.Cleanup(func() { _, _ = r.Close(), w.Close() })
		return r, w
	}
	stdin, in := pipe()
	out, stdout := pipe()
	parent := Child("MEROS_TEST_ROLE=parent")
	parent.Stdin, parent.Stdout = stdin, stdout
	require.NoError(t, parent.Start())
	require.NoError(t, stdout.Close())
	require.NoError(t, out.SetReadDeadline(time.Now().Add(Timeout)))

	_, err := fmt.Fprintln(in, "alive")
	require.NoError(t, err)
	var echo string
	_, err = fmt.Fscanln(out, &echo)
	require.NoError(t, err)

	require.NoError(t, parent.Process.Kill())
	_ = parent.Wait()
	_, err = io.ReadAll(out)
	require.NoError(t, err, "the child still holds its stdout")
}
