package node_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Each Go block of these pages is an excerpt of code that the tests compile.
func TestDocsQuoteCompiledCode(t *testing.T) {
	t.Parallel()
	read := func(path string) string {
		text, err := os.ReadFile(repository + path)
		require.NoError(t, err)
		return string(text)
	}
	words := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	var code string
	for _, path := range []string{"example_test.go", "examples/tutorial/main.go", "examples/tutorial/prepare.go", "examples/tutorial/prepare_test.go",
		"examples/scheduler/job.go", "examples/scheduler/main.go", "examples/scheduler/runner.go", "examples/scheduler/runner_test.go",
		"examples/replicated/main.go", "examples/replicated/restore.go", "internal/tests/node/example_zookeeper_test.go",
		"internal/tests/node/zookeeper_linux_test.go", "framework/controller/manual_test.go"} {
		code += words(read(path))
	}
	for _, page := range []string{"README.md", "docs/containers.md", "docs/tutorial.md", "docs/schedulers.md", "docs/embedding.md", "docs/replicas.md",
		"docs/backups.md"} {
		blocks := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(read(page), -1)
		require.NotEmpty(t, blocks, page)
		for _, block := range blocks {
			if strings.HasPrefix(block[1], "package main\n") {
				continue // TestDocsPrograms runs it
			}
			assert.True(t, strings.Contains(code, words(block[1])), "%s has code that no test compiles:\n%s", page, block[1])
		}
	}
}

func TestDocsQuoteTheClientsExamples(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"marathon", "chronos"} {
		page, err := os.ReadFile(repository + "docs/" + name + ".md")
		require.NoError(t, err)
		example, err := os.ReadFile(repository + "framework/" + name + "/example_client_test.go")
		require.NoError(t, err)
		first := regexp.MustCompile("(?s)```go\n(.*?)```").FindStringSubmatch(string(page))[1]
		assert.Contains(t, strings.ReplaceAll(string(example), "\t", ""), first)
	}
}
