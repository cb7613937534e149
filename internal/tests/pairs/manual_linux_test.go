//go:build integration

package pairs

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var rewrite = flag.Bool("rewrite", false, "write the tables of docs/reference/combinations.md")

func TestManual(t *testing.T) {
	const page, heading = moduleRoot + "/docs/reference/combinations.md", "## What does not run\n"
	text := string(must(os.ReadFile(page)))
	introduction, _, _ := strings.Cut(text, heading)
	want := introduction + heading + refusalsTable() + "\n## Where each option exists\n" + optionsTable() + "\n## The clusters\n" + clustersTable()
	if *rewrite {
		require.NoError(t, os.WriteFile(page, []byte(want), 0o644))
		return
	}
	require.Equal(t, want, text, "run: go test -tags integration ./internal/tests/pairs -run Manual -rewrite")
}

func withCommas(list string) string {
	if list == "" {
		return "any"
	}
	return strings.NewReplacer(" ", ", ", "+", " with ").Replace(list)
}

func refusalsTable() string {
	table := "\n| way | cluster | option | the work | why |\n|---|---|---|---|---|\n"
	for _, row := range refusals {
		table += fmt.Sprintf("| %s | %s | %s | %s | %s |\n", withCommas(row.ways), withCommas(row.clusters), withCommas(row.options), row.outcome, row.why)
	}
	return table
}

// optionsTable has one row for the options that exist in the same forms.
func optionsTable() string {
	table := "\n| option | run | submit, array, gang | sbatch | chronos | app | pod | a command in Go | a function |\n|---|" + strings.Repeat(":-:|", 8) + "\n"
	var rows []string
	names := map[string][]string{}
	for _, o := range options {
		cells := ""
		for f := runFlags; f <= goFunction; f++ {
			worksInForm := func(cell run) bool {
				r, ok := cell.with(o.name)
				return ok && cell.way.form == f && refusalOf(r) == nil
			}
			if slices.ContainsFunc(allCells(), worksInForm) {
				cells += " yes"
			}
			cells += " |"
		}
		if names[cells] == nil {
			rows = append(rows, cells)
		}
		names[cells] = append(names[cells], o.name)
	}
	for _, cells := range rows {
		table += "| " + strings.Join(names[cells], ", ") + " |" + cells + "\n"
	}
	return table
}

func clustersTable() string {
	table := "\n| cluster | is |\n|---|---|\n"
	for _, c := range append(slices.Clone(clusters), simulator) {
		table += fmt.Sprintf("| %s | %s |\n", c.name, c.about)
	}
	return table
}
