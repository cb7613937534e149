package slurm

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/base/lazy"
)

var (
	// quotedItem matches an item of --export whose value has a comma, and quotes around it.
	quotedItem = lazy.Regexp(`^([^=,]+=)(?:'([^']*,[^']*)'|"([^"]*,[^"]*)")(?:,|$)`)
	// usualName matches the name of a variable by convention.
	usualName = lazy.Regexp(`^[A-Z_][A-Z0-9_]*$`)
)

// exportItems splits the value of --export at its commas. Quotes are removed only where they protect one.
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

// checkExport reports the items of --export that export nothing. It refuses one that is probably the
// rest of the value before it, as when the shell has removed the quotes.
func (c *call) checkExport() error {
	items := exportItems(c.options.last("export"))
	assigned := ""
	for _, item := range items {
		if name, _, assigns := strings.Cut(item, "="); assigns {
			assigned = name
			continue
		}
		_, isSet := os.LookupEnv(item)
		if isSet || slices.Contains([]string{"", "ALL", "NONE", "NIL"}, strings.ToUpper(item)) {
			continue
		}

		mayBeName := usualName().MatchString(item) && !exportsAll(items) // ALL leaves no reason to name one
		if assigned != "" && !mayBeName {
			return &optionError{fmt.Errorf(`--export: %.80q is no variable that is set; a value with commas needs quotes that the shell keeps, `+
				`as in --export="ALL,%s='a,b'"`, item, assigned)}
		}
		c.warn("--export: %s is not set, so the job does not get it", item)
	}
	return nil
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
