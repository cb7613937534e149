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

var slack = [unavoidable]int{dark: 15, missing: 60, kills: 0, starts: 2, done: 30, bystanderLoss: 60, cronMissed: 1, nightlyWait: 60, unnamed: 60}

// exceeds returns the columns in which every seed of a is beyond the tolerance of b's worst.
func exceeds(a, b scores) (which []int) {
	for column := range slack {
		allowed := float64(slices.Max(b.column(column)))*(1+tolerance) + float64(slack[column])
		if float64(slices.Min(a.column(column))) > allowed {
			which = append(which, column)
		}
	}
	return which
}

// playCells plays each cell with at least so many seeds, and with more while it looks changed. A
// further seed can only make a changed cell unchanged, so the verdicts are those of all seeds.
func playCells(t *testing.T, cells []cell, stored table, seeds int, opts options) table {
	played := table{}
	for _, c := range cells {
		old := stored[c.String()]
		var now scores
		for seed := 1; seed <= storedSeeds; seed++ {
			now = append(now, play(t, c, uint64(seed), opts))
			unchanged := old != nil && exceeds(now, old) == nil && exceeds(old, now) == nil
			if unchanged && seed >= seeds {
				break
			}
		}
		played[c.String()] = now
	}
	return played
}

// A comparison has a line for each cell that changed. A cell can be both better and worse.
type comparison struct {
	better, worse []string
	all, base     sums
}

// sums adds up the cells' means, over the seeds that both sides have.
type sums struct {
	cells    int
	old, now [columns]float64
}

func (s *sums) add(old, now scores) {
	s.cells++
	for seed := range now {
		for column := range columns {
			s.old[column] += float64(old[seed][column]) / float64(len(now))
			s.now[column] += float64(now[seed][column]) / float64(len(now))
		}
	}
}

// compare leaves out the cells that either table lacks.
func compare(cells []cell, oldTable, newTable table) (result comparison) {
	for _, c := range cells {
		old, now := oldTable[c.String()], newTable[c.String()]
		if old == nil || now == nil {
			continue
		}

		if which := exceeds(old, now); which != nil {
			result.better = append(result.better, describeChange(c, which, old, now))
		}
		if which := exceeds(now, old); which != nil {
			result.worse = append(result.worse, describeChange(c, which, old, now))
		}
		result.all.add(old, now)
		if c.isBase() {
			result.base.add(old, now)
		}
	}
	return result
}

func describeChange(c cell, which []int, old, now scores) string {
	line := c.String()
	for _, column := range which {
		line += fmt.Sprintf("  %s %s -> %s", columnNames[column], old.format(column), now.format(column))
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
	for i, name := range columnNames {
		fmt.Fprintf(aligned, "%s\t%.0f\t%.0f\t%.0f\t%.0f\t\n", name, c.all.old[i], c.all.now[i], c.base.old[i], c.base.now[i])
	}
	aligned.Flush()
	return out.String()
}

func TestExceeds(t *testing.T) {
	stored := scores{{dark: 20}, {dark: 100}, {dark: 60}}

	require.Empty(t, exceeds(scores{{dark: 140}}, stored), "a quarter and the slack above the worst seed")
	require.Equal(t, []int{dark}, exceeds(scores{{dark: 141}}, stored))
	require.Empty(t, exceeds(scores{{dark: 900}, {dark: 140}}, stored), "one seed is within the tolerance")
	require.Equal(t, []int{kills}, exceeds(scores{{kills: 1, unavoidable: 900}}, stored))
}
