// Package filepattern expands patterns such as %j and %4a in the names of a job's output files.
package filepattern

import (
	"strconv"
	"strings"
)

// maxWidth is Slurm's limit; a larger width counts as this one.
const maxWidth = 10

// Expand replaces each letter after a percent sign with its value, and %% with a percent sign. A width
// of one or two digits before one of the letters in numbers pads its value with zeros.
//
// It also returns the letters that it has replaced. A pattern without a value stays as it is, and makes
// known false.
func Expand(pattern string, values map[byte]string, numbers string) (name, letters string, known bool) {
	var out strings.Builder
	for known = true; ; {
		before, rest, found := strings.Cut(pattern, "%")
		out.WriteString(before)
		if !found {
			return out.String(), letters, known
		}
		digits := min(len(rest)-len(strings.TrimLeft(rest, "0123456789")), 2)
		var letter byte
		if digits < len(rest) {
			letter = rest[digits]
		}
		value, has := values[letter]
		if letter == '%' {
			value = "%"
		} else if !has {
			out.WriteByte('%')
			pattern, known = rest, false
			continue
		}
		if width, _ := strconv.Atoi(rest[:digits]); strings.IndexByte(numbers, letter) >= 0 { // none is 0
			out.WriteString(strings.Repeat("0", max(min(width, maxWidth)-len(value), 0)))
		}
		out.WriteString(value)
		letters, pattern = letters+string(letter), rest[digits+1:]
	}
}
