package scorecard

import (
	"cmp"
	"flag"
	"maps"
	"os"
	"regexp"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	cellsFlag   = flag.String("cells", "", "a regular expression for the cells' names; by default TestCompare plays a sample")
	seedsFlag   = flag.Int("seeds", 1, "how many seeds TestCompare plays in a cell that looks unchanged, up to 3")
	rewriteFlag = flag.Bool("rewrite", false, "TestCompare stores the cells that it plays, and accepts worse ones")
	seedFlag    = flag.Uint64("seed", 1, "the seed of TestStory")
	oldFlag     = flag.String("old", "", "an earlier table, for TestDiff")
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(800) // a world is small, and makes much garbage
	m.Run()
}

// eachCard runs a subtest for each card that has a selected cell. Without -cells, fallback selects them.
func eachCard(t *testing.T, fallback func(*card) string, test func(t *testing.T, c *card, cells []entry)) {
	matched := false
	for _, c := range cards {
		cells := c.selectCells(t, cmp.Or(*cellsFlag, fallback(c)))
		if len(cells) > 0 {
			matched = true
			t.Run(c.name, func(t *testing.T) { test(t, c, cells) })
		}
	}
	require.True(t, matched, "no cell matches %q; the tables in testdata have their names", *cellsFlag)
}

// No cell is worse than in its stored table.
func TestCompare(t *testing.T) {
	require.True(t, *seedsFlag >= 1 && *seedsFlag <= storedSeeds, "-seeds is %d (allowed: 1 to %d)", *seedsFlag, storedSeeds)
	seeds := *seedsFlag
	if *rewriteFlag {
		require.NotEmpty(t, *cellsFlag, "-rewrite needs -cells; use -cells . for all")
		seeds = storedSeeds
	}

	eachCard(t, func(c *card) string { return c.sample }, func(t *testing.T, c *card, cells []entry) {
		stored := readTable(t, c.file)
		played := c.play(t, cells, stored, seeds, options{})
		result := c.compare(cells, stored, played)
		t.Log("\n", result)

		if *rewriteFlag {
			c.rewrite(t, stored, played)
		} else if len(result.worse) > 0 {
			t.Errorf("%d cells are worse than in %s. To see why: go test ./internal/tests/scorecard -v -run Story -cells '^%s$'",
				len(result.worse), c.file, regexp.QuoteMeta(strings.Fields(result.worse[0])[0]))
		}
	})
}

// rewrite replaces the cells that were played, and drops those that no longer exist.
func (c *card) rewrite(t *testing.T, stored, played table) {
	updated := table{}
	for _, e := range c.cells() {
		if row := stored[e.name]; row != nil {
			updated[e.name] = row
		}
	}
	maps.Copy(updated, played)
	require.NoError(t, os.WriteFile(c.file, []byte(c.format(updated)), 0o644))
}

// A cell that its table lacks would never be compared.
func TestTable_HasEveryCell(t *testing.T) {
	for _, c := range cards {
		stored, base := readTable(t, c.file), 0
		for _, e := range c.cells() {
			require.NotNil(t, stored[e.name], "%s lacks %s; add it with -cells and -rewrite", c.file, e.name)
			if e.base {
				base++
			}
		}

		require.Equal(t, len(c.cells()), len(stored), "%s has cells that no longer exist; -rewrite drops them", c.file)
		require.Equal(t, c.baseCells, base, "the base cells of %s must stay the same, so that their sums compare between releases", c.name)
	}
}

// TestStory prints what happens in the selected cells. It checks that a seed always gives the same
// score, and that reading the story does not change it.
func TestStory(t *testing.T) {
	eachCard(t, func(c *card) string { return c.story }, func(t *testing.T, c *card, cells []entry) {
		for _, e := range cells {
			var story strings.Builder
			result := e.play(t, *seedFlag, options{story: &story})
			t.Logf("%s, seed %d (%s)\n%s%s", e.name, *seedFlag, c.legend, &story, c.describe(result))
			require.Equal(t, result, e.play(t, *seedFlag, options{}))
		}
	})
}

// TestDiff prints how a stored table differs from an earlier one of the same card. It plays nothing.
func TestDiff(t *testing.T) {
	older := cmp.Or(*oldFlag, tableFile)
	c := cardOf(t, older)

	result := c.compare(c.selectCells(t, *cellsFlag), readTable(t, older), readTable(t, c.file))
	t.Log("\n", result)
	require.Positive(t, result.all.cells, "the tables have no selected cell in common")
}
