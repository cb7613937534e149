package scorecard

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"

	"github.com/stretchr/testify/require"
)

// A number may grow by the share tolerance, plus its column's slack.
const tolerance = 0.25

// exceeds returns the columns in which every seed of a is beyond the tolerance of b's worst.
func (c *card) exceeds(a, b scores) (which []int) {
	for column, slack := range c.slack {
		allowed := float64(slices.Max(b.column(column)))*(1+tolerance) + float64(slack)
		if float64(slices.Min(a.column(column))) > allowed {
			which = append(which, column)
		}
	}
	return which
}

// playCells plays each cell with at least so many seeds, and with more while it looks changed. A
// further seed can only make a changed cell unchanged, so the verdicts are those of all seeds.
func (c *card) play(t *testing.T, cells []entry, stored table, seeds int, opts options) table {
	played := table{}
	for _, e := range cells {
		old := stored[e.name]
		var now scores
		for seed := 1; seed <= storedSeeds; seed++ {
			now = append(now, e.play(t, uint64(seed), opts))
			unchanged := old != nil && c.exceeds(now, old) == nil && c.exceeds(old, now) == nil
			if unchanged && seed >= seeds {
				break
			}
		}
		played[e.name] = now
	}
	return played
}

// A comparison has a line for each cell that changed. A cell can be both better and worse.
type comparison struct {
	columns       []string
	better, worse []string
	all, base     sums
}

// sums adds up the cells' means, over the seeds that both sides have.
type sums struct {
	cells    int
	old, now []float64 // by column
}

func newSums(columns int) sums {
	return sums{old: make([]float64, columns), now: make([]float64, columns)}
}

func (s *sums) add(old, now scores) {
	s.cells++
	for seed := range now {
		for column := range s.now {
			s.old[column] += float64(old[seed][column]) / float64(len(now))
			s.now[column] += float64(now[seed][column]) / float64(len(now))
		}
	}
}

// compare leaves out the cells that either table lacks.
func (c *card) compare(cells []entry, oldTable, newTable table) comparison {
	result := comparison{columns: c.columns, all: newSums(len(c.columns)), base: newSums(len(c.columns))}
	for _, e := range cells {
		old, now := oldTable[e.name], newTable[e.name]
		if old == nil || now == nil {
			continue
		}

		if which := c.exceeds(old, now); which != nil {
			result.better = append(result.better, c.describeChange(e.name, which, old, now))
		}
		if which := c.exceeds(now, old); which != nil {
			result.worse = append(result.worse, c.describeChange(e.name, which, old, now))
		}
		result.all.add(old, now)
		if e.base {
			result.base.add(old, now)
		}
	}
	return result
}

func (c *card) describeChange(name string, which []int, old, now scores) string {
	line := name
	for _, column := range which {
		line += fmt.Sprintf("  %s %s -> %s", c.columns[column], old.format(column), now.format(column))
	}
	return line
}

func (c comparison) String() string {
	var out strings.Builder
	for _, line := range c.better {
		fmt.Fprintln(&out, "better:", line)
	}
	for _, line := range c.worse {
		fmt.Fprintln(&out, "worse:", line)
	}
	fmt.Fprintf(&out, "of %d cells, %d are better and %d are worse in some column\n", c.all.cells, len(c.better), len(c.worse))

	aligned := tabwriter.NewWriter(&out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintf(aligned, "sums\tall %d: old\tnew\tbase %d: old\tnew\t\n", c.all.cells, c.base.cells)
	for i, name := range c.columns {
		fmt.Fprintf(aligned, "%s\t%.0f\t%.0f\t%.0f\t%.0f\t\n", name, c.all.old[i], c.all.now[i], c.base.old[i], c.base.now[i])
	}
	aligned.Flush()
	return out.String()
}

func TestExceeds(t *testing.T) {
	stored := scoresOf(score{dark: 20}, score{dark: 100}, score{dark: 60})
	exceeded := func(seeds ...score) []int { return serviceCard.exceeds(scoresOf(seeds...), stored) }

	require.Empty(t, exceeded(score{dark: 140}), "a quarter and the slack above the worst seed")
	require.Equal(t, []int{dark}, exceeded(score{dark: 141}))
	require.Empty(t, exceeded(score{dark: 900}, score{dark: 140}), "one seed is within the tolerance")
	require.Equal(t, []int{kills}, exceeded(score{kills: 1, unavoidable: 900}))
}
