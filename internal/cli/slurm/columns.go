package slurm

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/meros-project/meros/internal/base/lazy"
	"github.com/meros-project/meros/internal/cli/cmdutil"
)

// A column is something that a list can show of a T.
type column[T any] struct {
	letter  string // in a format with %; empty if it has none
	name    string // in a list of fields
	heading string
	width   int // by default; only sacct and sacctmgr have one
	value   func(T) string
}

func constant[T any](text string) func(T) string { return func(T) string { return text } }

// A cell is a column in a format. One without a value is only its suffix.
type cell[T any] struct {
	column[T]
	right  bool
	fit    bool // as wide as its longest value
	suffix string
}

const maxWidth = 9999

var (
	percentSyntax = lazy.Regexp(`^%(\.?)(#|-?\d{0,4})([A-Za-z%])`)
	fieldSyntax   = lazy.Regexp(`^([^:]*)(?::(\.?)(\d{0,4})(\D.*)?)?$`)
)

func namesOf[T any](columns []column[T]) (all []string) {
	for _, c := range columns {
		all = append(all, c.name)
	}
	return all
}

// parsePercent reads a format such as "%.18i|%t".
func parsePercent[T any](format string, columns []column[T]) ([]cell[T], error) {
	cells := []cell[T]{{}}
	for format != "" {
		text, _, _ := strings.Cut(format, "%")
		cells[len(cells)-1].suffix += text
		if format = format[len(text):]; format == "" {
			break
		}
		m := percentSyntax().FindStringSubmatch(format)
		if m != nil && m[3] == "%" {
			cells[len(cells)-1].suffix += "%"
			format = format[len(m[0]):]
			continue
		}
		i := slices.IndexFunc(columns, func(c column[T]) bool { return m != nil && c.letter == m[3] && format != "%all" })
		if i < 0 {
			var letters string
			for _, c := range columns {
				letters += c.letter
			}
			return nil, fmt.Errorf("invalid format at %.20q (allowed: %%[.][WIDTH]LETTER, with a width up to %d and one of %s)", format, maxWidth, letters)
		}
		c := cell[T]{column: columns[i], right: m[1] != "", fit: m[2] == "#"}
		c.width = atoi(strings.TrimPrefix(m[2], "-"))
		cells, format = append(cells, c), format[len(m[0]):]
	}
	return cells, nil
}

// parseFields reads the value of --Format, such as "jobid:.12|,state".
func parseFields[T any](format string, columns []column[T]) (cells []cell[T], err error) {
	for _, item := range splitList(format) {
		m := fieldSyntax().FindStringSubmatch(item)
		i := slices.IndexFunc(columns, func(c column[T]) bool { return m != nil && strings.EqualFold(c.name, m[1]) })
		if i < 0 {
			return nil, fmt.Errorf("invalid field %.80q (allowed: NAME[:[.]WIDTH[SUFFIX]], with one of %s)", item, strings.Join(namesOf(columns), ", "))
		}
		c := cell[T]{column: columns[i], right: m[2] != "", suffix: m[4]}
		if c.width = atoi(m[3]); item == m[1] {
			c.width = 20
		}
		cells = append(cells, c)
	}
	return cells, nil
}

// readFormat reads --Format or --format.
func readFormat[T any](c *call, columns []column[T], otherwise string) ([]cell[T], error) {
	if c.options.has("Format") {
		return parseFields(c.options.last("Format"), columns)
	}
	return parsePercent(cmp.Or(c.options.last("format"), otherwise), columns)
}

// plain escapes a user's text, and is fast for text that needs no escape.
func plain(text string) string {
	if strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r > '~' }) {
		return cmdutil.EscapeControls(text)
	}
	return text
}

// pad cuts or pads text to a width, unless that is 0. Mark replaces the end of text that is cut.
func pad(text string, width int, right bool, mark string) string {
	switch n := utf8.RuneCountInString(text); {
	case width == 0:
		return text
	case n > width:
		return string([]rune(text)[:width-len(mark)]) + mark
	case right:
		return strings.Repeat(" ", width-n) + text
	default:
		return text + strings.Repeat(" ", width-n)
	}
}

// printTable prints items as squeue and sinfo do.
func printTable[T any](c *call, cells []cell[T], items []T) {
	for i := range cells {
		if k := &cells[i]; k.fit {
			k.width = len(k.heading)
			for _, item := range items {
				k.width = max(k.width, len(k.value(item)))
			}
		}
	}
	line := func(text func(*cell[T]) string) {
		for i := range cells {
			if k := &cells[i]; k.value != nil {
				c.out.WriteString(pad(plain(text(k)), k.width, k.right, ""))
			}
			c.out.WriteString(cells[i].suffix)
		}
		c.out.WriteByte('\n')
	}
	if !c.options.has("noheader") {
		line(func(k *cell[T]) string { return k.heading })
	}
	for _, item := range items {
		line(func(k *cell[T]) string { return k.value(item) })
	}
}

// sortBy sorts items by an order such as "P,-t", of the columns' letters.
func sortBy[T any](items []T, order string, columns []column[T]) error {
	for _, key := range slices.Backward(splitList(order)) {
		i := slices.IndexFunc(columns, func(c column[T]) bool { return c.letter != "" && c.letter == strings.TrimLeft(key, "+-") })
		if i < 0 {
			return badValue("sort", order, "must be letters of the format, with commas, and with - before those that descend")
		}
		slices.SortStableFunc(items, func(a, b T) int {
			if key[0] == '-' {
				a, b = b, a
			}
			return compareValues(columns[i].value(a), columns[i].value(b))
		})
	}
	return nil
}

// compareValues orders numbers and durations by their size, and other text by its bytes.
func compareValues(a, b string) int {
	first, restA, _ := strings.Cut(a, "_") // as in the ID of an array's member
	second, restB, _ := strings.Cut(b, "_")
	if strings.Trim(first+second, "0123456789:-") == "" {
		return cmp.Or(len(first)-len(second), cmp.Compare(first, second), len(restA)-len(restB), cmp.Compare(restA, restB))
	}
	return cmp.Compare(a, b)
}

// parseReport reads the fields of sacct and sacctmgr, such as "jobid,state%20". A name may be
// abbreviated, and a negative width aligns to the left.
func parseReport[T any](fields []string, columns []column[T]) (cells []cell[T], err error) {
	for _, item := range fields {
		name, size, sized := strings.Cut(strings.ToLower(strings.TrimSpace(item)), "%")
		i := slices.IndexFunc(columns, func(c column[T]) bool { return strings.ToLower(c.name) == name })
		if i < 0 {
			i = slices.IndexFunc(columns, func(c column[T]) bool { return name != "" && strings.HasPrefix(strings.ToLower(c.name), name) })
		}
		width, err := strconv.Atoi(size)
		if i < 0 || sized && (err != nil || width < -maxWidth || width > maxWidth) {
			return nil, fmt.Errorf("invalid field %.80q (allowed: NAME[%%WIDTH], with one of %s)", item, strings.Join(namesOf(columns), ", "))
		}
		c := cell[T]{column: columns[i]}
		width = cmp.Or(width, c.width)
		c.width, c.right = max(width, -width), width > 0
		cells = append(cells, c)
	}
	return cells, nil
}

// printReport prints items as sacct and sacctmgr do.
func printReport[T any](c *call, cells []cell[T], items []T) {
	parsable, separator := c.options.has("parsable") || c.options.has("parsable2"), " "
	if parsable {
		separator = cmp.Or(c.options.last("delimiter"), "|")
	}
	line := func(text func(*cell[T]) string) {
		for i := range cells {
			if k := &cells[i]; parsable {
				c.out.WriteString(plain(text(k)))
			} else {
				c.out.WriteString(pad(plain(text(k)), k.width, k.right, "+"))
			}
			if i < len(cells)-1 || !c.options.has("parsable2") {
				c.out.WriteString(separator)
			}
		}
		c.out.WriteByte('\n')
	}
	if !c.options.has("noheader") {
		line(func(k *cell[T]) string {
			if parsable {
				return k.name
			}
			return k.name[:min(len(k.name), k.width)]
		})
		if !parsable {
			line(func(k *cell[T]) string { return strings.Repeat("-", k.width) })
		}
	}
	for _, item := range items {
		line(func(k *cell[T]) string { return k.value(item) })
	}
}
