package shellword

import (
	"fmt"
	"hash/fnv"
	"slices"
	"strings"
)

// shellVariables are set or removed by a shell when it starts.
var shellVariables = []string{"IFS", "OPTIND", "PPID", "PS1", "PS2"}

// Carrier returns the name under which a copy of a variable gets through /bin/sh, or "" if the
// variable itself does. Dash drops names such as a.b, and those of Bash's exported functions.
func Carrier(name string) string {
	const digits = "0123456789"
	const letters = "_abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
	isIdentifier := strings.Trim(name, letters+digits) == "" && strings.IndexAny(name, digits) != 0
	if isIdentifier && !slices.Contains(shellVariables, name) {
		return ""
	}

	hash := fnv.New64a()
	hash.Write([]byte(name))
	return fmt.Sprintf("_MEROS_%x", hash.Sum64())
}

// restoreScript takes the argument of env -S, and the carriers. Env reads the values itself, so that
// they never show in a process's arguments. It would take a program with = in its path for a variable.
const restoreScript = `if /usr/bin/env -S '/bin/sh -c :' 2>/dev/null; then ` +
	`case $1 in *=*) set -- /usr/bin/nice -n 0 "$@";; esac; set -- /usr/bin/env -S %s "$@"; else unset %s; fi; `

// Restore returns shell commands after which the command in "$@" gets the named variables back from
// their carriers. It is empty if none of the names has a Carrier.
func Restore(names []string) string {
	escape := strings.NewReplacer(`\`, `\\`, `'`, `\'`)
	var carriers, assignments []string
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if carrier := Carrier(name); carrier != "" {
			carriers = append(carriers, carrier)
			assignments = append(assignments, "'"+escape.Replace(name)+"='${"+carrier+"}")
		}
	}
	if len(carriers) == 0 {
		return ""
	}

	words := "-u " + strings.Join(carriers, " -u ") + " -- " + strings.Join(assignments, " ")
	return fmt.Sprintf(restoreScript, Quote(words), strings.Join(carriers, " "))
}
