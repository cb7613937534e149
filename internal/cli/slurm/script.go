package slurm

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/base/lazy"
)

// parseScript returns a script, and the options of its #SBATCH lines.
func parseScript(from io.Reader) (text string, given options, err error) {
	switch text, err = jobclient.ReadScript(from); {
	case errors.Is(err, jobclient.ErrNotText):
		return "", nil, fmt.Errorf("the script: %w; to run a program, use --wrap", err)
	case errors.Is(err, jobclient.ErrTooLarge):
		return "", nil, fmt.Errorf("the script: %w; if Snakemake wrote it for an array, lower --slurm-array-limit", err)
	case err != nil:
		return "", nil, fmt.Errorf("the script: %w", err)
	case jobclient.Interpreter(text) == nil:
		return "", nil, errors.New("this does not look like a batch script: its first line must be #! and an interpreter, as in #!/bin/sh")
	}
	words, err := directiveWords(text)
	if err != nil {
		return "", nil, err
	}
	given, rest, err := sbatchOptions.parse(words, false)
	if err == nil && len(rest) > 0 {
		err = &optionError{fmt.Errorf("%.80q is not an option; a value with blanks needs quotes", rest[0])}
	}
	if err != nil {
		return "", nil, fmt.Errorf("#SBATCH: %w", err)
	}
	return text, given, nil
}

// directiveWords returns the words of the #SBATCH lines, up to a line that cannot be read. Only lines
// before the first command count, and only if they are not indented.
func directiveWords(script string) (words []string, err error) {
	for i, line := range strings.Split(script, "\n") {
		if rest, is := strings.CutPrefix(line, "#SBATCH"); is {
			more, err := splitDirective(rest)
			if err != nil {
				return words, &optionError{fmt.Errorf("line %d of the script: %w", i+1, err)}
			}
			words = append(words, more...)
		} else if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			break
		}
	}
	return words, nil
}

// Directives returns the options of a script's #SBATCH lines by their long names. It passes over those
// that sbatch would refuse.
func Directives(script string) map[string]string {
	words, _ := directiveWords(script)
	found := map[string]string{}
	for i := range words {
		given, _, err := sbatchOptions.parse(words[i:i+1], false)
		if err != nil && i+1 < len(words) { // the next word may be its value
			given, _, _ = sbatchOptions.parse(words[i:i+2], false)
		}
		for name := range given {
			found[name] = given.last(name)
		}
	}
	return found
}

// foreignArray matches a script that asks PBS or LSF for an array before its first command. Its group
// is that line.
var foreignArray = lazy.Regexp(`^(?:[ \t]*(?:#.*)?\n)*?(#PBS.*[ \t]-[tJ][ \t]*\d.*|#BSUB.*[ \t]-J[ \t]*\S*\[\d.*)`)

// ForeignArray returns the #PBS or #BSUB line in which a script asks for an array, or "".
func ForeignArray(script string) string {
	if m := foreignArray().FindStringSubmatch(script); m != nil {
		return m[1]
	}
	return ""
}

// noBreakSpaces look like the space between two options, but would join them.
const noBreakSpaces = "\u00a0\u2007\u202f"

// splitDirective splits the rest of an #SBATCH line into words. It knows quotes, backslashes and
// comments, and expands nothing.
func splitDirective(line string) (words []string, err error) {
	var word strings.Builder
	var quote rune
	begun, escaped, keepsQuotes := false, false, false
	for i, r := range line + "\n" {
		switch {
		case escaped && r != '\n':
			word.WriteRune(r)
			escaped = false
		case r == '\\':
			begun, escaped = true, true
		case quote != 0 && r == quote:
			quote = 0
			if keepsQuotes {
				word.WriteRune(r)
			}
		case quote != 0:
			word.WriteRune(r)
		case strings.ContainsRune(noBreakSpaces, r):
			return nil, fmt.Errorf("has a no-break space (%U), as in text copied from a web page; use a plain space, or quotes to keep it", r)
		case r == '"' || r == '\'':
			begun, quote = true, r
			quoted, _, _ := strings.Cut(line[i+1:], string(r))
			needsQuotes := strings.Contains(quoted, ",") || strings.IndexAny(quoted, `'"`) == 0
			keepsQuotes = needsQuotes && startsExportedValue(words, word.String()) // exportItems removes them
			if keepsQuotes {
				word.WriteRune(r)
			}
		case strings.ContainsRune(" \t\r\n#", r):
			if begun {
				words = append(words, word.String())
			}
			if r == '#' {
				return words, nil
			}
			word.Reset()
			begun = false
		default:
			word.WriteRune(r)
			begun = true
		}
	}
	if quote != 0 {
		return nil, errors.New("a quote is not closed")
	}
	return words, nil
}
