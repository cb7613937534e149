package cmdutil

import (
	"io"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
	"unicode"

	"golang.org/x/term"
	"golang.org/x/text/width"
)

const (
	columnGap  = 2
	noteIndent = "    "
	// A column of sentences is wrapped down to minProseWidth before any other column gives way, and
	// no column becomes narrower than minColumnWidth, or than its heading.
	minProseWidth  = 24
	minColumnWidth = 8
)

// PrintTable prints rows in columns, under the heading unless that is empty. Tabs separate the
// heading's cells. On a terminal the table is narrowed to fit; a file or a pipe gets it whole.
func PrintTable(out io.Writer, heading string, rows [][]string) error {
	var table [][]string
	if heading != "" {
		table = append(table, strings.Split(heading, "\t"))
	}
	for _, r := range rows {
		cells := make([]string, len(r))
		for i, cell := range r {
			cells[i] = EscapeControls(cell)
		}
		table = append(table, cells)
	}
	if limit := TerminalWidth(out); limit > 0 {
		_, err := io.WriteString(out, fitTable(table, heading != "", limit))
		return err
	}
	w := tabwriter.NewWriter(out, 0, 4, columnGap, ' ', 0)
	for _, cells := range table {
		if _, err := io.WriteString(w, strings.Join(cells, "\t")+"\n"); err != nil {
			return err
		}
	}
	return w.Flush()
}

// TerminalWidth is zero unless out is a terminal that knows its size.
func TerminalWidth(out io.Writer) int {
	if file, ok := out.(*os.File); ok {
		if columns, _, err := term.GetSize(int(file.Fd())); err == nil {
			return columns
		}
	}
	return 0
}

// fitTable lays a table out in lines of at most limit columns, if the minimum widths allow that.
// Sentences wrap. With shorten, a cell of one word is cut instead, so that a list keeps one line
// for each item, and a last column of sentences that has too little room goes below its rows.
func fitTable(table [][]string, shorten bool, limit int) string {
	widths := columnWidths(table, shorten, limit)
	last := len(widths) - 1
	below := shorten && last > 0 && widths[last] < minProseWidth && slices.ContainsFunc(table, func(row []string) bool {
		return len(row) > last && strings.Contains(row[last], " ") && textWidth(row[last]) > minProseWidth
	})
	notes := make([]string, len(table))
	if below {
		table = slices.Clone(table)
		for n, row := range table {
			if len(row) > last {
				table[n], notes[n] = row[:last], row[last]
			}
		}
		notes[0], widths = "", columnWidths(table, shorten, limit)
	}
	var text strings.Builder
	for n, row := range table {
		cells, height := make([][]string, len(row)), 1
		for i, cell := range row {
			cells[i] = wrap(cell, widths[i])
			if shorten && len(cells[i]) > 1 && !strings.Contains(cell, " ") {
				cells[i] = []string{cell[:fitting(cell, widths[i]-1)] + "…"}
			}
			height = max(height, len(cells[i]))
		}
		for k := range height {
			line := ""
			for i, lines := range cells {
				part := ""
				if k < len(lines) {
					part = lines[k]
				}
				line += part + strings.Repeat(" ", widths[i]+columnGap-textWidth(part))
			}
			text.WriteString(strings.TrimRight(line, " ") + "\n")
		}
		if notes[n] != "" && notes[n] != "-" {
			for _, line := range wrap(notes[n], max(limit-len(noteIndent), minColumnWidth)) {
				text.WriteString(noteIndent + line + "\n")
			}
		}
	}
	return text.String()
}

// columnWidths takes from the widest column until the table fits: first among those with
// sentences, which lose nothing by it, and then among all.
func columnWidths(table [][]string, headed bool, limit int) []int {
	var widths []int
	var prose []bool
	for n, row := range table {
		for i, cell := range row {
			if i == len(widths) {
				widths, prose = append(widths, 0), append(prose, false)
			}
			widths[i] = max(widths[i], min(textWidth(cell), max(limit, minColumnWidth)))
			prose[i] = prose[i] || strings.Contains(cell, " ") && (n > 0 || !headed)
		}
	}
	excess := columnGap*(len(widths)-1) - limit
	for _, w := range widths {
		excess += w
	}
	for _, floor := range []int{minProseWidth, minColumnWidth} {
		for ; excess > 0; excess-- {
			widest := -1
			for i, w := range slices.Backward(widths) { // the first column usually has the ID
				heading := headed && i < len(table[0]) && w <= textWidth(table[0][i])
				if w > floor && !heading && (prose[i] || floor == minColumnWidth) && (widest < 0 || w > widths[widest]) {
					widest = i
				}
			}
			if widest < 0 {
				break
			}
			widths[widest]--
		}
	}
	return widths
}

// wrap breaks text into lines of at most limit columns, at spaces where it can.
func wrap(text string, limit int) (lines []string) {
	for {
		end := fitting(text, limit)
		if end == len(text) {
			return append(lines, text)
		}
		if space := strings.LastIndexByte(text[:end+1], ' '); space > 0 {
			end = space
		}
		lines, text = append(lines, text[:end]), strings.TrimLeft(text[end:], " ")
	}
}

// fitting returns the length in bytes of the longest start of text that has at most limit columns.
func fitting(text string, limit int) int {
	for i, r := range text {
		if limit -= runeWidth(r); limit < 0 {
			return i
		}
	}
	return len(text)
}

func textWidth(text string) (columns int) {
	for _, r := range text {
		columns += runeWidth(r)
	}
	return columns
}

func runeWidth(r rune) int {
	switch kind := width.LookupRune(r).Kind(); {
	case unicode.In(r, unicode.Mn, unicode.Me):
		return 0
	case kind == width.EastAsianWide || kind == width.EastAsianFullwidth:
		return 2
	}
	return 1
}
