package command

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func manualPages(t *testing.T) []string {
	var pages []string
	for _, pattern := range []string{"docs/*.md", "docs/reference/*.md", "README.md", "CONTRIBUTING.md", "CHANGELOG.md", "internal/bench/README.md"} {
		found, err := filepath.Glob(filepath.Join(root, pattern))
		require.NoError(t, err)
		require.NotEmpty(t, found, pattern)
		pages = append(pages, found...)
	}
	return pages
}

var notInAnchors = regexp.MustCompile(`[^\w -]`)

// followLink fails unless the file exists and, if there is an anchor, has a heading for it.
func followLink(file, anchor string) error {
	if anchor == "" {
		_, err := os.Stat(file)
		return err
	}

	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(text)) {
		if !strings.HasPrefix(line, "#") {
			continue
		}
		heading := strings.ToLower(strings.TrimLeft(line, "# "))
		heading = notInAnchors.ReplaceAllString(heading, "")
		if strings.ReplaceAll(heading, " ", "-") == anchor {
			return nil
		}
	}
	return fmt.Errorf("%s has no heading for #%s", file, anchor)
}

// Every link and every source path in the manual leads somewhere.
func TestDocsLinks(t *testing.T) {
	t.Parallel()
	links := regexp.MustCompile(`\]\(([^)#,"]*)(?:#([^)]*))?\)`) // a comma or quote marks the call of a generic function
	goBlocks := regexp.MustCompile("(?ms)^```go\n.*?^```$")
	paths := regexp.MustCompile("`((?:internal|offer|examples|election|isolation|cmd|framework)/[a-z0-9/._]+|(?:master|slave)/\\w+\\.go)`")
	for _, page := range manualPages(t) {
		text, err := os.ReadFile(page)
		require.NoError(t, err)

		prose := goBlocks.ReplaceAllString(string(text), "")
		for _, link := range links.FindAllStringSubmatch(prose, -1) {
			target, anchor := link[1], link[2]
			if target == "" {
				target = filepath.Base(page)
			}
			if !strings.Contains(target, "://") {
				assert.NoError(t, followLink(filepath.Join(filepath.Dir(page), target), anchor), page)
			}
		}
		for _, path := range paths.FindAllStringSubmatch(string(text), -1) {
			assert.NoError(t, followLink(filepath.Join(root, path[1]), ""), page)
		}
	}

	assert.Error(t, followLink(root+"/docs/no-such-page.md", ""))
	assert.Error(t, followLink(root+"/README.md", "no-such-heading"))
}

// Every page that a message, an alert, a comment or an example names exists.
func TestDocsLinks_FromTheSource(t *testing.T) {
	t.Parallel()
	mention := regexp.MustCompile(`(docs/[a-z/-]+\.md)(?:#([\w-]+))?`)
	extensions := []string{".go", ".yaml", ".json", ".html", ".js", ".md", ".service", ".env"}

	var naming []string
	require.NoError(t, fs.WalkDir(os.DirFS(root), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && slices.Contains([]string{".git", "node_modules", "testdata"}, entry.Name()) {
			return fs.SkipDir
		}
		if !slices.Contains(extensions, filepath.Ext(path)) || strings.HasSuffix(path, "_test.go") {
			return nil
		}

		text, err := os.ReadFile(filepath.Join(root, path))
		for _, m := range mention.FindAllStringSubmatch(string(text), -1) {
			naming = append(naming, path)
			assert.NoError(t, followLink(filepath.Join(root, m[1]), m[2]), path)
		}
		return err
	}))
	assert.Subset(t, naming, []string{"deploy/prometheus/alerts.yaml", "offer/problem.go"})
}
