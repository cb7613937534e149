package node_test

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

// A Go block that begins with "package main" compiles as printed, and prints the next text block.
func TestDocsPrograms(t *testing.T) {
	testenv.Integration(t)
	pages, err := filepath.Glob(repository + "docs/*.md")
	require.NoError(t, err)
	programs := regexp.MustCompile("(?s)```go\n(package main\n.*?)```[^`]*```text\n(.*?)```")

	var ran []string
	for _, page := range append(pages, repository+"README.md") {
		text, err := os.ReadFile(page)
		require.NoError(t, err)
		found := programs.FindAllStringSubmatch(string(text), -1)
		require.Len(t, found, strings.Count(string(text), "```go\npackage main\n"), "%s has a program without output", page)

		for _, program := range found {
			name := filepath.Base(page)
			ran = append(ran, name)
			t.Run(name, func(t *testing.T) { assert.Equal(t, program[2], runProgram(t, program[1])) })
		}
	}
	assert.Subset(t, ran, []string{"README.md", "tutorial.md", "embedding.md", "schedulers.md"})
}

// runProgram returns the standard output of a main package.
func runProgram(t *testing.T, source string) string {
	file := filepath.Join(t.TempDir(), "main.go")
	require.NoError(t, os.WriteFile(file, []byte(source), 0o644))
	stdout, err := buildProgram(t, file).Output()
	require.NoError(t, err)
	return string(stdout)
}

// The example of schedulers.md prints what the page shows, and ends on an interrupt.
func TestDocsScheduler(t *testing.T) {
	testenv.Integration(t)
	page, err := os.ReadFile(repository + "docs/schedulers.md")
	require.NoError(t, err)
	shown := regexp.MustCompile("```sh\ngo run (.*)\n```\n\n```text\n([^`]*)```").FindStringSubmatch(string(page))
	require.NotNil(t, shown)

	run := buildProgram(t, shown[1])
	stdout, err := run.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, run.Start())
	lines := bufio.NewReader(stdout)
	var want, got []string
	for line := range strings.Lines(shown[2]) {
		printed, _ := lines.ReadString('\n')
		want, got = append(want, line), append(got, printed)
	}
	assert.ElementsMatch(t, want, got)

	require.NoError(t, run.Process.Signal(os.Interrupt))
	assert.NoError(t, run.Wait())
}

// buildProgram builds a package or a file against this module, and returns the command that runs it.
func buildProgram(t *testing.T, path string) *exec.Cmd {
	dir := testenv.WorkDir(t)
	program := filepath.Join(dir, "program")
	built, err := exec.Command("go", "build", "-C", repository, "-ldflags=-w", "-o", program, path).CombinedOutput()
	require.NoError(t, err, "%s", built)

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	run := exec.CommandContext(ctx, program)
	run.Dir = dir
	run.Stderr = t.Output()
	return run
}
