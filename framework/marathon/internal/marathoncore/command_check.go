package marathoncore

import (
	"slices"
	"strings"

	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
)

// namesChosenPort reports whether a check is one simple command that expands a variable with a port
// that Marathon chooses for each instance.
func namesChosenPort(part *spec.App, command, envPrefix string) bool {
	environmentWith := func(port int) map[string]string {
		task := offer.Task{Command: &offer.Command{}}
		part.Complete(&task, "host", slices.Repeat([]int{port}, len(part.Served())), nil, envPrefix)
		values := map[string]string{}
		for _, v := range task.Command.Environment {
			values[v.Name] = v.Value
		}
		return values
	}

	// A variable that the app sets itself is the same for two instances.
	one, other := environmentWith(1), environmentWith(2)
	return slices.ContainsFunc(expandedVariables(command), func(name string) bool {
		return one[name] != "" && other[name] != "" && one[name] != other[name]
	})
}

// expandedVariables returns the variables that a simple shell command expands as $NAME or ${NAME}.
// It returns none if the line has an operator, even in quotes, which may be meant for another shell.
func expandedVariables(command string) (names []string) {
	command = strings.TrimSpace(command)
	withoutRedirections := strings.ReplaceAll(command, ">&", "")
	if strings.ContainsAny(withoutRedirections, ";&|()`#\\\n") || strings.Contains(command, "$$") {
		return nil
	}

	var quote rune // the one that is open
	for i, r := range command {
		switch {
		case r == quote:
			quote = 0
		case quote == 0 && (r == '"' || r == '\''):
			quote = r
		case r == '$' && quote != '\'':
			if name := leadingVariable(command[i+1:]); name != "" {
				names = append(names, name)
			}
		}
	}
	return names
}

// leadingVariable returns NAME if the text begins with NAME or {NAME}, and otherwise "".
func leadingVariable(text string) string {
	const nameCharacters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_"
	text, braced := strings.CutPrefix(text, "{")
	rest := strings.TrimLeft(text, nameCharacters)
	if braced && !strings.HasPrefix(rest, "}") {
		return ""
	}
	return text[:len(text)-len(rest)]
}
