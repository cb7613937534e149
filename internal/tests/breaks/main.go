// Command breaks checks that every break of the last release's interfaces is written down. The
// stage api of .ci/run calls it in the repository's root:
//
//	breaks RELEASE DIFF
//
// RELEASE is a directory with the last release's tree, and DIFF the output of apidiff -incompatible.
// Each incompatible Go name, and each line that surface.txt has lost, must be in .ci/breaks.txt.
// If the release's user docs show the name, the changelog's unreleased section must name it too.
package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
)

const (
	listFile    = ".ci/breaks.txt"
	surfaceFile = "internal/tests/command/testdata/surface.txt"
)

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: breaks RELEASE DIFF")
		os.Exit(2)
	}

	diff, err := os.ReadFile(os.Args[2])
	if err == nil {
		err = check(os.DirFS(os.Args[1]), os.DirFS("."), string(diff))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// check returns an error for each break that is not written down, and for each stale entry of the list.
func check(release, tree fs.FS, apiDiff string) error {
	var errs []error
	read := func(from fs.FS, name string) string {
		text, err := fs.ReadFile(from, name)
		errs = append(errs, err)
		return string(text)
	}
	listed := entries(read(tree, listFile))
	broken := append(brokenNames(apiDiff), lostLines(read(release, surfaceFile), read(tree, surfaceFile))...)
	steps := unreleased(read(tree, "CHANGELOG.md"))
	docs, err := userDocs(release)
	if err := errors.Join(append(errs, err)...); err != nil {
		return err
	}

	for _, name := range broken {
		mention := mentionOf(name)
		switch {
		case !slices.Contains(listed, name):
			errs = append(errs, fmt.Errorf("%s: breaks the last release; undo that, or add it to %s", name, listFile))
		case mention.MatchString(docs) && !mention.MatchString(steps):
			errs = append(errs, fmt.Errorf("%s: the last release's docs show it, so CHANGELOG.md needs a step that names it", name))
		}
	}
	for _, name := range listed {
		if !slices.Contains(broken, name) {
			errs = append(errs, fmt.Errorf("%s: is not broken; remove it from %s", name, listFile))
		}
	}
	return errors.Join(errs...)
}

// entries returns the lines of text that are neither blank nor comments.
func entries(text string) (lines []string) {
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line != "" && !strings.HasPrefix(line, "#") {
			lines = append(lines, line)
		}
	}
	return lines
}

// brokenNames returns the subjects of apidiff's lines, such as "./offer.Task.Name" or "package PATH".
func brokenNames(apiDiff string) (names []string) {
	for _, line := range entries(apiDiff) {
		name, _, _ := strings.Cut(strings.TrimPrefix(line, "- "), ": ")
		name, _, _ = strings.Cut(name, ", method set of ")
		names = append(names, name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func lostLines(before, after string) []string {
	kept := entries(after)
	return slices.DeleteFunc(entries(before), func(line string) bool { return slices.Contains(kept, line) })
}

func unreleased(changelog string) string {
	_, rest, _ := strings.Cut(changelog, "\n## Unreleased\n")
	section, _, _ := strings.Cut(rest, "\n## ")
	return section
}

// mentionOf returns a pattern for the ways in which docs write a broken name.
func mentionOf(name string) *regexp.Regexp {
	// A flag, route, metric or package is the last word of its entry.
	if words := strings.Fields(name); len(words) > 1 {
		last := strings.TrimPrefix(words[len(words)-1], "github.com/meros-project/meros/")
		return regexp.MustCompile(`(^|[^\w-])` + regexp.QuoteMeta(last) + `($|[^\w-])`)
	}

	if !strings.HasPrefix(name, "./") {
		name = "meros." + name
	}
	parts := strings.Split(path.Base(name), ".")
	identifier := regexp.QuoteMeta(parts[len(parts)-1])
	isMember := len(parts) > 2
	if isMember {
		return regexp.MustCompile(`\b` + identifier + `\b`)
	}
	return regexp.MustCompile("(`|\\b" + regexp.QuoteMeta(parts[0]) + `\.)` + identifier + `\b`)
}

// userDocs returns the README, the manual, the examples and the files with Example functions.
func userDocs(release fs.FS) (string, error) {
	var docs strings.Builder
	err := fs.WalkDir(release, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		forContributors := name == "docs/architecture.md" || name == "docs/source-map.md"
		isManual := name == "README.md" || strings.HasPrefix(name, "docs/") && !forContributors
		isTest := strings.HasSuffix(name, "_test.go")
		isExample := strings.HasPrefix(name, "examples/") && !isTest
		if !isManual && !isExample && !isTest {
			return nil
		}

		text, err := fs.ReadFile(release, name)
		if !isTest || strings.Contains(string(text), "\nfunc Example") {
			docs.Write(text)
		}
		return err
	})
	return docs.String(), err
}
