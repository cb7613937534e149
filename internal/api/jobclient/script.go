package jobclient

import "regexp"

// scriptStart is what meros submit puts before a script's name and arguments. A job's command has
// its words joined as they are, and a task's history has them quoted.
var scriptStart = regexp.MustCompile(`/bin/sh -c '?printf %s "\$MEROS_SCRIPT" .*? "\$@"'? `)

// ShortCommand returns the command of a job or a task, with a script shown by its name and arguments.
func ShortCommand(command string) string {
	if at := scriptStart.FindStringIndex(command); at != nil {
		return command[:at[0]] + command[at[1]:]
	}
	return command
}
