package slurm

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/base/lazy"
	"github.com/meros-project/meros/internal/base/shellword"
)

// quotedItem matches an item of --export with quotes around its whole value.
var quotedItem = lazy.Regexp(`^([^=,]+=)(?:'([^']*)'|"([^"]*)")(?:,|$)`)

// exportItems splits the value of --export at its commas, and removes the quotes around a value.
func exportItems(export string) (items []string) {
	for export != "" {
		var item string
		if m := quotedItem().FindStringSubmatch(export); m != nil {
			item, export = m[1]+m[2]+m[3], export[len(m[0]):]
		} else {
			item, export, _ = strings.Cut(export, ",")
		}
		items = append(items, item)
	}
	return items
}

func exportsAll(items []string) bool {
	return len(items) == 0 || slices.ContainsFunc(items, func(item string) bool { return strings.EqualFold(item, "ALL") })
}

// checkExport reports the items of --export that export nothing. It refuses one that follows an
// assignment, since it may be the rest of that value, whose quotes the shell has removed.
func (c *call) checkExport() error {
	var meant []string // the items, with each such rest joined to its assignment
	assignment, stray := -1, ""
	for _, item := range exportItems(c.options.last("export")) {
		meant = append(meant, item)
		_, isSet := os.LookupEnv(item)
		switch {
		case strings.Contains(item, "="):
			assignment = len(meant) - 1
		case isSet || slices.Contains([]string{"", "ALL", "NONE", "NIL"}, strings.ToUpper(item)):
		case assignment < 0:
			c.warn("--export: %s is not set, so the job does not get it", item)
		default:
			stray = cmp.Or(stray, item)
			meant = append(meant[:assignment], strings.Join(meant[assignment:], ","))
		}
	}

	if stray == "" {
		return nil
	}
	return &optionError{fmt.Errorf("--export: %.80q is no variable that is set; a value with commas needs quotes that the shell keeps, "+
		"as in --export=%s; if it is a variable's name, remove it or put it first", stray, quoteExport(meant))}
}

// quoteExport returns a word of the shell from which exportItems gets these items.
func quoteExport(items []string) string {
	var quoted []string
	for _, item := range items {
		if name, value, _ := strings.Cut(item, "="); strings.Contains(value, ",") {
			quote := "'"
			if strings.Contains(value, quote) {
				quote = `"`
			}
			item = name + "=" + quote + value + quote
		}
		quoted = append(quoted, item)
	}

	export := strings.Join(quoted, ",")
	if strings.ContainsAny(export, "\"$`\\!") {
		return shellword.Quote(export)
	}
	return `"` + export + `"`
}

// warnOfReplacedExports names the assignments of --export that the tasks of a step do not get.
func (c *call) warnOfReplacedExports(v variables) {
	for _, item := range exportItems(c.options.last("export")) {
		name, value, assigns := strings.Cut(item, "=")
		if assigns && (v[name] != value || isLocal(name) && value != os.Getenv(name)) {
			c.warn("--export: the tasks do not get this %s, which describes the job or the slave; set it with env in the step's command", name)
		}
	}
}

// startsExportedValue reports whether the next character of an #SBATCH line begins a value of --export.
func startsExportedValue(words []string, word string) bool {
	export, joined := strings.CutPrefix(word, "--export=")
	follows := len(words) > 0 && words[len(words)-1] == "--export"
	return (joined || follows) && strings.HasSuffix(export, "=")
}
