package launchercore

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/fielderr"
	"github.com/meros-project/meros/internal/base/filepattern"
	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/offer"
)

// maxPath is the longest path of a Process, in bytes.
const maxPath = 4096

func validateProcess(t *core.Task, path string) error {
	p, c := t.Process, t.Task.Command
	switch {
	case p == nil:
		return nil
	case c == nil || c.Value == "":
		return invalidField(path+".Process", "is set", "must be nil without a command of the task's own")
	case p.Directory != "" && p.Directory[0] != '/':
		return invalidField(path+".Process.Directory", fielderr.Quote(p.Directory), "must be an absolute path")
	}
	for i, text := range [...]string{p.Directory, p.Stdout, p.Stderr} {
		field := path + ".Process." + [...]string{"Directory", "Stdout", "Stderr"}[i]
		if len(text) > maxPath || strings.ContainsFunc(text, unicode.IsControl) {
			return invalidField(field, fielderr.Quote(text), fmt.Sprintf("must have at most %d bytes, and no control characters", maxPath))
		}
		if _, _, ok := filepattern.Expand(text, patternLetters, ""); !ok && i > 0 {
			return invalidField(field, fielderr.Quote(text), "must have % only in %j, %A, %a, %t, %x, %N, %r and %%, with a width of two digits at most")
		}
	}
	return nil
}

// patternLetters has the letters that a file's name may have after a percent sign.
var patternLetters = map[byte]string{'j': "", 'A': "", 'a': "", 't': "", 'x': "", 'N': "", 'r': ""}

// wrapCommand has the slave's own program set up the member's Process, and then become its command.
func (m *member) wrapCommand(t *offer.Task) {
	p, u := m.task.Process, m.unit
	if p == nil {
		return
	}
	c := *t.Command
	values := map[byte]string{'j': u.id, 'A': u.id, 'a': "0", 't': strconv.Itoa(slices.Index(u.members, m)),
		'x': t.Name, 'N': m.at.Hostname, 'r': strconv.Itoa(u.attempt)}
	for _, v := range c.Environment {
		switch v.Name {
		case jobvars.ArrayID:
			values['A'] = v.Value
		case jobvars.ArrayIndex:
			values['a'] = v.Value
		}
	}
	for letter, value := range values {
		values[letter] = strings.ReplaceAll(value, "/", "_")
	}
	args := []string{jobvars.Starter, p.Directory}
	for _, pattern := range [...]string{p.Stdout, cmp.Or(p.Stderr, p.Stdout)} {
		name, letters, _ := filepattern.Expand(pattern, values, "atr")
		shared := len(u.members) > 1 && !strings.Contains(letters, "t") || values['A'] != values['j'] && !strings.ContainsAny(letters, "ja")
		var mode string
		switch {
		case p.Append, shared:
			mode = jobvars.Append
		case u.attempt <= 1:
			mode = jobvars.Truncate
		case u.appendsRetries, t.Endless:
			mode = jobvars.Append
		default:
			mode = jobvars.Replace
		}
		args = append(args, mode, name)
	}
	switch {
	case c.Shell:
		args = append(args, "/bin/sh", "/bin/sh", "-c", c.Value)
	case len(c.Arguments) == 0:
		args = append(args, c.Value, c.Value)
	default:
		args = append(append(args, c.Value), c.Arguments...)
	}
	c.Value, c.Shell, c.Arguments = jobvars.Starter, false, args
	t.Command = &c
}
