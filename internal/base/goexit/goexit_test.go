package goexit

import (
	"io"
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
	assert.Panics(t, func() { _ = Call(func() error { panic("boom") }) })
}

func TestNotify_PanicPasses(t *testing.T) {
	assert.PanicsWithValue(t, "boom", func() {
		Notify(func() { panic("boom") }, func(err error) { t.Error(err) })
	})
}
