package goexit

import (
	"io"
	"os"
	"os/exec"
	"runtime"
	"testing"

	"github.com/stretchr/testify/assert"
)

func fatalCallback() error {
	runtime.Goexit()
	return nil
}

func TestCall(t *testing.T) {
	assert.Equal(t, io.EOF, Call(func() error { return io.EOF }))
	assert.ErrorContains(t, Call(fatalCallback), "fatalCallback called runtime.Goexit")
	assert.PanicsWithValue(t, io.EOF, func() { _ = Call(panickingCallback) })
}

func panickingCallback() error { panic(io.EOF) }

// A node runs its slave so.
func TestCrashShowsTheCallback(t *testing.T) {
	if os.Getenv("TEST_CRASHES") != "" {
		_ = Await(func() error { return Call(panickingCallback) })
		return
	}

	child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), "TEST_CRASHES=1")
	out, err := child.CombinedOutput()
	assert.Error(t, err)
	assert.Contains(t, string(out), "panic: EOF")
	assert.Contains(t, string(out), "panickingCallback")
}

func TestNotify_PanicPasses(t *testing.T) {
	assert.PanicsWithValue(t, "boom", func() {
		Notify(func() { panic("boom") }, func(err error) { t.Error(err) })
	})
}
