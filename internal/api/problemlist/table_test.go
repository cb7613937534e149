package problemlist

import (
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var rewrite = flag.Bool("rewrite", false, "write the tables of docs/reference/problems.md")

const repository = "../../../"

type row struct {
	heading, code, when, advice string
	severities                  []string
}

// readRows also checks the table's form, which Lookup takes on trust.
func readRows(t *testing.T) (rows []row) {
	heading := ""
	for line := range strings.SplitSeq(strings.TrimSpace(table), "\n") {
		if strings.HasPrefix(line, "## ") {
			heading = line
			continue
		}
		cells := strings.Split(line, "\t")
		columns := map[Audience]int{Subject: 5, Users: 5, Operators: 6}
		require.Len(t, cells, columns[Lookup(cells[0]).Audience], "the audience decides the number of columns")
		require.NotContains(t, cells, "")
		r := row{heading: heading, code: cells[0], severities: strings.Split(cells[1], ","), when: cells[3], advice: cells[4]}
		require.Subset(t, []string{"critical", "warning", "info"}, r.severities, r.code)
		rows = append(rows, r)
	}
	return rows
}

func (r row) markdown() string {
	name := "`" + r.code + "`"
	if Lookup(r.code).Audience == Operators {
		name += "†"
	}
	if usual := r.severities[0]; usual != "warning" {
		name += " (" + usual + ")"
	}
	line := fmt.Sprintf("| %s | %s | %s |\n", name, r.when, r.advice)
	return linkToPage.ReplaceAllString(line, "](../$1")
}

// linkToPage matches the start of a link in the table, which is relative to docs.
var linkToPage = regexp.MustCompile(`\]\(([a-z.])`)

func TestTable_GeneratesTheManual(t *testing.T) {
	const path = repository + "docs/reference/problems.md"
	stored, err := os.ReadFile(path)
	require.NoError(t, err)
	tables := map[string]string{}
	for _, r := range readRows(t) {
		tables[r.heading] += r.markdown()
	}
	page := string(stored)
	for heading, rows := range tables {
		head := heading + "\n\n| code | when | what to do |\n|---|---|---|\n"
		before, rest, found := strings.Cut(page, head)
		require.True(t, found, "the page has no table under %s", heading)
		_, after, _ := strings.Cut(rest, "\n\n")
		page = before + head + rows + "\n" + after
	}
	if *rewrite {
		require.NoError(t, os.WriteFile(path, []byte(page), 0o644))
		return
	}
	require.True(t, page == string(stored), "edit table.tsv, and run: go test ./internal/api/problemlist -rewrite")
}

// The table has one row for each code in the source, and no others. A severity that follows a code
// in the source is one of its row's.
func TestTable_MatchesTheSource(t *testing.T) {
	mention := regexp.MustCompile(`(?:\bCode:|[cC]ode\w* +=) +"([a-z0-9-]+)"(?:,\s+Severity: +offer\.Severity(\w+))?`)
	reported := map[string]string{}
	require.NoError(t, fs.WalkDir(os.DirFS(repository), ".", func(path string, _ fs.DirEntry, err error) error {
		isSource := strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go")
		if err != nil || !isSource || strings.HasPrefix(path, "examples") {
			return err
		}
		source, err := os.ReadFile(repository + path)
		if text := string(source); strings.Contains(text, "offer.Problem") {
			for _, m := range mention.FindAllStringSubmatch(text, -1) {
				reported[m[1]] += " " + strings.ToLower(m[2])
			}
		}
		return err
	}))
	var codes []string
	for _, r := range readRows(t) {
		codes = append(codes, r.code)
		assert.Subset(t, r.severities, strings.Fields(reported[r.code]), r.code)
	}
	slices.Sort(codes)
	require.Equal(t, slices.Sorted(maps.Keys(reported)), codes)
}

// Every supported slave can resize a volume, so an upgrade would not help.
func TestTable_NamesTheCausesOfAnOldSize(t *testing.T) {
	rows := readRows(t)
	n := slices.IndexFunc(rows, func(r row) bool { return r.code == "volume-not-resized" })
	require.NotContains(t, rows[n].when, "release")
	require.Contains(t, rows[n].when, "measure")
}
