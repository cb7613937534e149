package supervisor

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

func TestExec_NamesAMissingInterpreter(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.running("a")
	shellProgram, err := os.ReadFile("/bin/sh")
	require.NoError(t, err)
	withoutLoader := bytes.Replace(shellProgram, []byte("/ld-"), []byte("/no-"), 1)
	require.NoError(t, os.WriteFile(filepath.Join(b.spec("a", "").Sandbox, "program"), withoutLoader, 0o755))
	b.exec("a", shell(`printf '#! /no/bash -e\n' >start; printf '#!/bin/sh\r\n' >windows; cp program copy; chmod +x start windows copy`))

	path := []offer.Variable{{Name: "PATH", Value: "/nowhere:.:/bin"}}
	for program, want := range map[string]string{
		"./start":   `./start: its interpreter "/no/bash"`,
		"start":     `start: its interpreter "/no/bash"`,
		"./windows": `its interpreter "/bin/sh\r" does not exist: the script has CRLF line endings`,
		"./copy":    "/no-",
		"./missing": "./missing: no such file or directory",
		"missing":   "missing: file does not exist in PATH",
	} {
		_, err := b.r.Exec(t.Context(), "a", isolation.ExecSpec{Command: offer.Command{Value: program, Environment: path}})
		require.ErrorContains(t, err, want)
	}
}

func FuzzMissingInterpreter(f *testing.F) {
	f.Add([]byte("#!/bin/sh\r\n"))
	f.Add(append([]byte("\x7fELF\x02"), bytes.Repeat([]byte{3, 0, 0, 0, 0, 0, 0, 0}, 32)...))
	f.Fuzz(func(t *testing.T, head []byte) {
		message := missingInterpreter(head).Error()
		require.NotContains(t, message, "\n")
		require.Less(t, len(message), 2200)
	})
}
