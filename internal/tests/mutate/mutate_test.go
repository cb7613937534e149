package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func write(t *testing.T, path, text string) {
	t.Helper()
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
}

func TestOperators(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "p.go", `package p
func f(a int) (int, error) {
	b := func() int { return a }
	if a < 1 || ok {
		a = b()
		return 0, errBad
	}
	g()
	return a, nil
}`)

	mutants, err := mutantsOfFile(nil, "p.go")
	require.NoError(t, err)

	var got []string
	for _, m := range mutants {
		line := strings.Split(string(m.apply()), "\n")[m.start.Line-1]
		got = append(got, m.name()+" "+strings.TrimSpace(line))
	}
	assert.Equal(t, []string{
		"p.go:4:5:negate if !(a < 1 || ok) {",
		"p.go:4:11:swap if a < 1 && ok {",
		"p.go:4:7:boundary if a <= 1 || ok {",
		"p.go:5:3:drop if false { a = b() }",
		"p.go:6:13:nil return 0, func(error) error { return nil }(errBad)",
		"p.go:8:2:drop if false { g() }",
	}, got)
}

// The module's test also checks the sandbox: run fails if that test does without a mutant.
func TestRun_JudgesChangedLinesInASandbox(t *testing.T) {
	testenv.Programs(t, "bwrap", "prlimit", "git")
	module := t.TempDir()
	t.Chdir(module)
	const committed = "package p\nfunc Old(a int) bool { return a > 0 }\n"
	write(t, "go.mod", "module p\ngo 1.27\n")
	write(t, "p.go", committed)
	for _, args := range []string{"init", "add .", "-c user.name=t -c user.email=t@example.com commit -m old"} {
		_, err := output(t.Context(), "git", strings.Fields(args)...)
		require.NoError(t, err)
	}
	write(t, "p.go", committed+`func Caught(a int) bool { return a > 0 }
func Missed(a int) bool { return a > 0 }
func Invalid() int { panic(0) }
`)
	write(t, "new.go", "package p\nfunc Uncovered(a int) bool { return a > 0 }\n")
	write(t, "p_test.go", fmt.Sprintf(`package p
import ("os"; "testing")
func Test(t *testing.T) {
	if Caught(0) || !Missed(1) || os.Getuid() == 0 || os.Remove(%q) == nil { t.Fail() }
}`, filepath.Join(module, "go.mod")))

	var out strings.Builder
	require.NoError(t, run(t.Context(), options{count: 9, since: "HEAD", packages: []string{"."}}, &out))

	assert.Contains(t, out.String(), "caught    p.go:3:36:boundary")
	assert.Contains(t, out.String(), "MISSED    p.go:4:36:boundary")
	assert.Contains(t, out.String(), "UNCOVERED new.go:2:39:boundary")
	assert.Contains(t, out.String(), "caught 1 of 3, drawn from 4")
}
