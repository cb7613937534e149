package cloudinit

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/meros-project/meros/master/pool"
)

// managedFlags come from the pool or from the unit's command line.
const managedFlags = "attributes audit-log config join-token listen master reclaim-notice region resources work-dir zone"

// ParseFlags turns an operator's flags for meros slave into those of UserData. They are separated by
// white space, as --name=value, --name value or --switch. Flags that the pool sets are refused; the
// other names are checked only by the slave.
func ParseFlags(text string) (flags []string, err error) {
	wellFormed := regexp.MustCompile(`^--([a-z][a-z0-9-]*)=[^"']*$`)
	for words := strings.Fields(text); len(words) > 0; words = words[1:] {
		flag := words[0]
		switch {
		case strings.Contains(flag, "="), !strings.HasPrefix(flag, "--"):
		case len(words) > 1 && !strings.HasPrefix(words[1], "--"):
			words = words[1:]
			flag += "=" + words[0]
		default:
			flag += "=true"
		}
		match := wellFormed.FindStringSubmatch(flag)
		if match == nil {
			return nil, fmt.Errorf("%.80q is not a flag (allowed: --name=value, without spaces or quotes in the value)", flag)
		}
		if slices.Contains(strings.Fields(managedFlags), match[1]) {
			return nil, fmt.Errorf("--%s is set by the pool (allowed: flags other than %s)", match[1], managedFlags)
		}
		flags = append(flags, flag)
	}
	return flags, nil
}

// slaveConfig returns the content of the slave's --config. The extra flags replace the request's,
// and one that is repeated becomes a list.
func slaveConfig(r pool.Request, extra []string) map[string]any {
	config := map[string]any{}
	for _, flags := range [][]string{r.SlaveFlags(true), extra} {
		values := map[string][]string{}
		for _, flag := range flags {
			name, value, _ := strings.Cut(strings.TrimPrefix(flag, "--"), "=")
			values[name] = append(values[name], value)
			config[name] = value
			if len(values[name]) > 1 {
				config[name] = values[name]
			}
		}
	}
	return config
}
