package main

import (
	"fmt"
	"iter"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const notMeasured = "–"

var (
	figurePattern    = regexp.MustCompile(`[^\s|<>]+<!--(\w+)-->`)
	benchmarkPattern = regexp.MustCompile("\\| `(\\w[^`]*)` \\|\n?$")
)

// lines yields each line of the page with the benchmark of its figures, or with "" if it has none.
func lines(page string) iter.Seq2[string, string] {
	return func(yield func(line, benchmark string) bool) {
		benchmark := ""
		for line := range strings.Lines(page) {
			if !figurePattern.MatchString(line) {
				benchmark = ""
			} else if match := benchmarkPattern.FindStringSubmatch(line); match != nil {
				benchmark = match[1]
			}
			if !yield(line, benchmark) {
				return
			}
		}
	}
}

// selectBenchmarks returns the page's benchmarks in the order of the prefixes. No prefix selects all.
func selectBenchmarks(page string, prefixes []string) ([]string, error) {
	if len(prefixes) == 0 {
		prefixes = []string{""}
	}
	var selected []string
	for _, prefix := range prefixes {
		found := false
		for _, benchmark := range lines(page) {
			if benchmark == "" || !strings.HasPrefix(benchmark, prefix) {
				continue
			}
			found = true
			if !slices.Contains(selected, benchmark) {
				selected = append(selected, benchmark)
			}
		}
		if !found {
			return nil, fmt.Errorf("no benchmark begins with %q (allowed: the beginning of a row's last cell, such as e2e/)", prefix)
		}
	}
	return selected, nil
}

// fill writes a benchmark's result line into its rows, and lists the keys that the line lacks.
func fill(page, benchmark, result string) (filled string, missing []string) {
	values := map[string]string{}
	for field := range strings.FieldsSeq(result) {
		key, value, _ := strings.Cut(field, "=")
		values[key] = value
	}
	replace := func(figure string) string {
		key := figurePattern.FindStringSubmatch(figure)[1]
		marker := "<!--" + key + "-->"
		value, err := strconv.ParseFloat(values[key], 64)
		if err != nil {
			missing = append(missing, key)
			return notMeasured + marker
		}
		return format(value) + marker
	}
	var out strings.Builder
	for line, owner := range lines(page) {
		if owner == benchmark {
			line = figurePattern.ReplaceAllStringFunc(line, replace)
		}
		out.WriteString(line)
	}
	return out.String(), missing
}

// format rounds to three significant digits, and separates thousands.
func format(value float64) string {
	rounded, _ := strconv.ParseFloat(fmt.Sprintf("%.3g", value), 64)
	text := strconv.FormatFloat(rounded, 'f', -1, 64)
	if rounded >= 1000 {
		for i := len(text) - 3; i > 0; i -= 3 {
			text = text[:i] + "," + text[i:]
		}
	}
	return text
}
