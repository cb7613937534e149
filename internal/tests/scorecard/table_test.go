package scorecard

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	tableFile   = "testdata/table.tsv"
	storedSeeds = 3
)

// The columns of the service table, which the package's comment explains.
const (
	dark = iota
	missing
	kills
	starts
	done
	bystanderLoss
	cronMissed
	nightlyWait
	unnamed
	unavoidable
	columns
)

var columnNames = [columns]string{"dark", "missing", "kills", "starts", "done", "bystander", "cron", "late", "unnamed", "unavoidable"}

type (
	score  [columns]int      // of a service's cell
	scores [][]int           // a card's columns for each seed, from seed 1
	table  map[string]scores // by cell
)

func scoresOf(seeds ...score) (all scores) {
	for _, s := range seeds {
		all = append(all, s[:])
	}
	return all
}

func (all scores) column(column int) (values []int) {
	for _, s := range all {
		values = append(values, s[column])
	}
	return values
}

// format returns a column's values, separated by commas.
func (all scores) format(column int) string {
	var values []string
	for _, value := range all.column(column) {
		values = append(values, strconv.Itoa(value))
	}
	return strings.Join(values, ",")
}

// describe gives each number of one seed its column's name.
func (c *card) describe(numbers []int) string {
	var parts []string
	for column, name := range c.columns {
		parts = append(parts, fmt.Sprint(name, " ", numbers[column]))
	}
	return strings.Join(parts, ", ")
}

func (c *card) header() string { return "cell\t" + strings.Join(c.columns, "\t") }

func (c *card) format(tb table) string {
	lines := []string{c.header()}
	for _, name := range slices.Sorted(maps.Keys(tb)) {
		fields := []string{name}
		for column := range c.columns {
			fields = append(fields, tb[name].format(column))
		}
		lines = append(lines, strings.Join(fields, "\t"))
	}
	return strings.Join(lines, "\n") + "\n"
}

func (c *card) parse(text string) (table, error) {
	lines := strings.Split(strings.TrimSuffix(text, "\n"), "\n")
	if lines[0] != c.header() {
		return nil, fmt.Errorf("the header is %q (allowed: %q)", lines[0], c.header())
	}

	tb := table{}
	for _, line := range lines[1:] {
		fields := strings.Split(line, "\t")
		name := fields[0]
		if tb[name] != nil {
			return nil, fmt.Errorf("cell %q occurs twice", name)
		}
		row, err := c.parseRow(fields[1:])
		if err != nil {
			return nil, fmt.Errorf("cell %q: %w", name, err)
		}
		tb[name] = row
	}
	return tb, nil
}

func (c *card) parseRow(fields []string) (scores, error) {
	if len(fields) != len(c.columns) {
		return nil, fmt.Errorf("%d columns (allowed: %d)", len(fields), len(c.columns))
	}

	row := make(scores, storedSeeds)
	for column, field := range fields {
		values := strings.Split(field, ",")
		if len(values) != storedSeeds {
			return nil, fmt.Errorf("%s is %q (allowed: %d numbers)", c.columns[column], field, storedSeeds)
		}
		for seed, value := range values {
			n, err := strconv.Atoi(value)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", c.columns[column], err)
			}
			row[seed] = append(row[seed], n)
		}
	}
	return row, nil
}

// cardOf returns the card whose header a stored table has.
func cardOf(t *testing.T, file string) *card {
	text, err := os.ReadFile(file)
	require.NoError(t, err)

	header, _, _ := strings.Cut(string(text), "\n")
	i := slices.IndexFunc(cards, func(c *card) bool { return c.header() == header })
	require.GreaterOrEqual(t, i, 0, "%s: the header is %q (allowed: %q or %q)", file, header, serviceCard.header(), jobCard.header())
	return cards[i]
}

func readTable(t *testing.T, file string) table {
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	tb, err := cardOf(t, file).parse(string(text))
	require.NoError(t, err, file)
	return tb
}

// A table that is accepted survives being written and read again.
func FuzzParseTable(f *testing.F) {
	valid := serviceCard.format(table{"a/b/c": scoresOf(score{dark: 1}, score{missing: 20}, score{unavoidable: 300})})
	f.Add(valid)
	f.Add(strings.Replace(valid, "1,0,0", "1,0,0,0", 1))
	f.Add(valid + "a/b/d\t1,2,3\n")
	f.Fuzz(func(t *testing.T, text string) {
		tb, err := serviceCard.parse(text)
		if err != nil {
			return
		}
		again, err := serviceCard.parse(serviceCard.format(tb))
		require.NoError(t, err)
		require.Equal(t, tb, again)
	})
}
