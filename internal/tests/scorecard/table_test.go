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

// The columns, which the package's comment explains.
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
	score  [columns]int
	scores []score           // one for each seed, from seed 1
	table  map[string]scores // by cell
)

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

func (s score) String() string {
	var parts []string
	for column, name := range columnNames {
		parts = append(parts, fmt.Sprint(name, " ", s[column]))
	}
	return strings.Join(parts, ", ")
}

func header() string { return "cell\t" + strings.Join(columnNames[:], "\t") }

func (tb table) String() string {
	lines := []string{header()}
	for _, name := range slices.Sorted(maps.Keys(tb)) {
		fields := []string{name}
		for column := range columns {
			fields = append(fields, tb[name].format(column))
		}
		lines = append(lines, strings.Join(fields, "\t"))
	}
	return strings.Join(lines, "\n") + "\n"
}

func parseTable(text string) (table, error) {
	lines := strings.Split(strings.TrimSuffix(text, "\n"), "\n")
	if lines[0] != header() {
		return nil, fmt.Errorf("the header is %q (allowed: %q)", lines[0], header())
	}

	tb := table{}
	for _, line := range lines[1:] {
		fields := strings.Split(line, "\t")
		name := fields[0]
		if tb[name] != nil {
			return nil, fmt.Errorf("cell %q occurs twice", name)
		}
		row, err := parseRow(fields[1:])
		if err != nil {
			return nil, fmt.Errorf("cell %q: %w", name, err)
		}
		tb[name] = row
	}
	return tb, nil
}

func parseRow(fields []string) (scores, error) {
	if len(fields) != columns {
		return nil, fmt.Errorf("%d columns (allowed: %d)", len(fields), columns)
	}

	row := make(scores, storedSeeds)
	for column, field := range fields {
		values := strings.Split(field, ",")
		if len(values) != storedSeeds {
			return nil, fmt.Errorf("%s is %q (allowed: %d numbers)", columnNames[column], field, storedSeeds)
		}
		for seed, value := range values {
			n, err := strconv.Atoi(value)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", columnNames[column], err)
			}
			row[seed][column] = n
		}
	}
	return row, nil
}

func readTable(t *testing.T, file string) table {
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	tb, err := parseTable(string(text))
	require.NoError(t, err, file)
	return tb
}

// A table that is accepted survives being written and read again.
func FuzzParseTable(f *testing.F) {
	valid := table{"a/b/c": {{dark: 1}, {missing: 20}, {unavoidable: 300}}}.String()
	f.Add(valid)
	f.Add(strings.Replace(valid, "1,0,0", "1,0,0,0", 1))
	f.Add(valid + "a/b/d\t1,2,3\n")
	f.Fuzz(func(t *testing.T, text string) {
		tb, err := parseTable(text)
		if err != nil {
			return
		}
		again, err := parseTable(tb.String())
		require.NoError(t, err)
		require.Equal(t, tb, again)
	})
}
