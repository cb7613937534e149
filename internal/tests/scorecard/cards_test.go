package scorecard

import (
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/sim"
)

// A card is one of the two scorecards: its cells, its columns and its stored table.
type card struct {
	name    string // of its subtests
	file    string
	columns []string
	slack   []int // by column; the columns beyond it are never compared

	cells     func() []entry
	baseCells int

	sample string // selects the cells that TestCompare plays without -cells
	story  string // likewise for TestStory
	legend string // explains a story's lines
}

// An entry is a cell of either card.
type entry struct {
	name string
	base bool
	play func(t *testing.T, seed uint64, opts options) []int
}

var cards = []*card{serviceCard, jobCard}

var serviceCard = &card{
	name:    "services",
	file:    tableFile,
	columns: columnNames[:],
	slack:   []int{dark: 15, missing: 60, kills: 0, starts: 2, done: 30, bystanderLoss: 60, cronMissed: 1, nightlyWait: 60, unnamed: 60},

	cells:     serviceEntries,
	baseCells: 308,

	sample: `^(bad-late/sheds/MESOS_HTTP|overload/sheds/HTTP|hotfix/plain/HTTP|release/lock/pod|power-cut/db-exits/pod|late-run/.*)$`,
	story:  `^failover/hangs/HTTP$`,
	legend: "VERSION#START@SLAVE, + marks an endpoint, [problems]",
}

var jobCard = &card{
	name:    "jobs",
	file:    "testdata/jobs.tsv",
	columns: jobColumnNames[:],
	slack:   []int{lateSeconds: 120, wastedSeconds: 120, unnamedSeconds: 60, silentSeconds: 60, blamedSeconds: 0},

	cells:     jobEntries,
	baseCells: 163,

	sample: `^(calm/late-run-(backlog|other-room)|bad-slave/(singles|chronos-5m)|dead/periodic-skip-once|cut-20m/workflows-once)$`,
	story:  `^bad-slave/chronos-5m$`,
	legend: "events, and then each unit that did not simply succeed, with its [attempts]",
}

func serviceEntries() (all []entry) {
	for _, c := range allCells() {
		all = append(all, entry{name: c.String(), base: c.isBase(), play: func(t *testing.T, seed uint64, opts options) []int {
			result := play(t, c, seed, opts)
			return result[:]
		}})
	}
	return all
}

func (c *card) selectCells(t *testing.T, pattern string) []entry {
	wanted, err := regexp.Compile(pattern)
	require.NoError(t, err, "-cells")
	return slices.DeleteFunc(c.cells(), func(e entry) bool { return !wanted.MatchString(e.name) })
}

// worseColumns plays a cell with a planted bug, which must make it worse than in the stored table.
func (c *card) worseColumns(t *testing.T, name string, plant func(*sim.Plant)) []int {
	cells, stored := c.selectCells(t, "^"+regexp.QuoteMeta(name)+"$"), readTable(t, c.file)
	played := c.play(t, cells, stored, 1, options{plant: plant})

	require.Len(t, c.compare(cells, stored, played).worse, 1)
	return c.exceeds(played[name], stored[name])
}
