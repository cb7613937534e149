package scorecard

import (
	"flag"
	"maps"
	"os"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// sample selects the cells of a plain run.
const sample = `^(bad-late/sheds/MESOS_HTTP|overload/sheds/HTTP|hotfix/plain/HTTP|release/lock/pod|power-cut/db-exits/pod|late-run/.*)$`

var (
	cellsFlag   = flag.String("cells", "", "a regular expression for INCIDENT/BEHAVIOUR/KIND; by default TestCompare plays a sample")
	seedsFlag   = flag.Int("seeds", 1, "how many seeds TestCompare plays in a cell that looks unchanged, up to 3")
	rewriteFlag = flag.Bool("rewrite", false, "TestCompare stores the cells that it plays, and accepts worse ones")
	seedFlag    = flag.Uint64("seed", 1, "the seed of TestStory")
	oldFlag     = flag.String("old", "", "an earlier table, for TestDiff")
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(800) // a world is small, and makes much garbage
	m.Run()
}

func selectCells(t *testing.T, pattern string) []cell {
	wanted, err := regexp.Compile(pattern)
	require.NoError(t, err, "-cells")
	cells := slices.DeleteFunc(allCells(), func(c cell) bool { return !wanted.MatchString(c.String()) })
	require.NotEmpty(t, cells, "no cell matches %q; %s has their names", pattern, tableFile)
	return cells
}

// No cell is worse than in the stored table.
func TestCompare(t *testing.T) {
	require.True(t, *seedsFlag >= 1 && *seedsFlag <= storedSeeds, "-seeds is %d (allowed: 1 to %d)", *seedsFlag, storedSeeds)
	pattern, seeds := *cellsFlag, *seedsFlag
	if *rewriteFlag {
		require.NotEmpty(t, pattern, "-rewrite needs -cells; use -cells . for all")
		seeds = storedSeeds
	}
	if pattern == "" {
		pattern = sample
	}

	cells, stored := selectCells(t, pattern), readTable(t, tableFile)
	played := playCells(t, cells, stored, seeds, options{})
	result := compare(cells, stored, played)
	t.Log("\n", result)

	if *rewriteFlag {
		rewriteTable(t, stored, played)
	} else if len(result.worse) > 0 {
		t.Errorf("%d cells are worse than in %s. To see why: go test ./internal/tests/scorecard -v -run Story -cells '^%s$'",
			len(result.worse), tableFile, regexp.QuoteMeta(strings.Fields(result.worse[0])[0]))
	}
}

// rewriteTable replaces the cells that were played, and drops those that no longer exist.
func rewriteTable(t *testing.T, stored, played table) {
	updated := table{}
	for _, c := range allCells() {
		if row := stored[c.String()]; row != nil {
			updated[c.String()] = row
		}
	}
	maps.Copy(updated, played)
	require.NoError(t, os.WriteFile(tableFile, []byte(updated.String()), 0o644))
}

// A cell that the table lacks would never be compared.
func TestTable_HasEveryCell(t *testing.T) {
	stored, base := readTable(t, tableFile), 0
	for _, c := range allCells() {
		require.NotNil(t, stored[c.String()], "%s lacks %v; add it with -cells and -rewrite", tableFile, c)
		if c.isBase() {
			base++
		}
	}

	require.Equal(t, len(allCells()), len(stored), "%s has cells that no longer exist; -rewrite drops them", tableFile)
	require.Equal(t, 308, base, "the base cells must stay the same, so that their sums compare between releases")
}

// TestStory prints what happens in the selected cells. It checks that a seed always gives the same
// score, and that reading the story does not change it.
func TestStory(t *testing.T) {
	pattern := *cellsFlag
	if pattern == "" {
		pattern = "^failover/hangs/HTTP$"
	}

	for _, c := range selectCells(t, pattern) {
		var story strings.Builder
		result := play(t, c, *seedFlag, options{story: &story})
		t.Logf("%v, seed %d (VERSION#START@SLAVE, + marks an endpoint, [problems])\n%s%v", c, *seedFlag, &story, result)
		require.Equal(t, result, play(t, c, *seedFlag, options{}))
	}
}

// TestDiff prints how the stored table differs from an earlier one. It plays nothing.
func TestDiff(t *testing.T) {
	older := *oldFlag
	if older == "" {
		older = tableFile
	}

	result := compare(selectCells(t, *cellsFlag), readTable(t, older), readTable(t, tableFile))
	t.Log("\n", result)
	require.Positive(t, result.all.cells, "the tables have no selected cell in common")
}
