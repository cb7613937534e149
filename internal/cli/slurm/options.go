package slurm

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
)

// A use says what becomes of an option.
type use uint8

const (
	supported use = iota
	ignored       // it does not matter here, and gets a warning
	refused       // it would change the result
)

type option struct {
	names []string // the long name, and then its synonyms
	short string
	value string // "=" if it needs one, "?" if one may be joined to it
	use   use
}

type optionTable []option

// newOptions reads lists of words such as "job-name,J=", "hold,H", "exclusive?" and "user|uid,u=".
func newOptions(works, ignore, refuse string) (table optionTable) {
	for u, list := range []string{works + " help usage version,V", ignore, refuse} {
		for word := range strings.FieldsSeq(list) {
			bare := strings.TrimRight(word, "=?")
			long, short, _ := strings.Cut(bare, ",")
			table = append(table, option{strings.Split(long, "|"), short, word[len(bare):], use(u)})
		}
	}
	return table
}

func (t optionTable) help() (text string) {
	for u, heading := range []string{"Options:", "Ignored:", "Refused:"} {
		width := 0
		for _, o := range t {
			if o.use != use(u) {
				continue
			}
			word := "--" + o.names[0] + map[string]string{"=": "=VALUE", "?": "[=VALUE]"}[o.value]
			if o.short != "" {
				word = "-" + o.short + "|" + word
			}
			if width == 0 {
				text += "\n" + heading
			}
			if width == 0 || width+len(word) > 96 {
				text, width = text+"\n", 0
			}
			text, width = text+"  "+word, width+2+len(word)
		}
		if width > 0 {
			text += "\n"
		}
	}
	return text
}

// An optionError is an option that is unknown or has a bad value.
type optionError struct{ error }

func badValue(name, value string, allowed any) error {
	err := fmt.Errorf("--%s %.80q: %v", name, value, allowed)
	if name == "cpus-per-task" { // for which Slurm exits with 1
		return err
	}
	return &optionError{err}
}

// long finds an option by its name, or by a prefix that no other has.
func (t optionTable) long(name string) (*option, error) {
	var found []string
	var last *option
	if i := slices.IndexFunc(t, func(o option) bool { return o.names[0] == name }); i >= 0 {
		return &t[i], nil // --Format is not --format
	}
	lower := strings.ToLower(name)
	for i, o := range t {
		if slices.Contains(o.names, lower) {
			return &t[i], nil
		}
		if slices.ContainsFunc(o.names, func(n string) bool { return strings.HasPrefix(n, lower) }) {
			found, last = append(found, "--"+o.names[0]), &t[i]
		}
	}
	switch {
	case len(found) == 0 || name == "":
		return nil, fmt.Errorf("unrecognized option %.80q; --help lists the options", "--"+name)
	case len(found) > 1:
		return nil, fmt.Errorf("option %q is ambiguous: it may be %s", "--"+name, strings.Join(found, ", "))
	}
	return last, nil
}

// options has the values of each option that was given, by its long name.
type options map[string][]string

// parse reads arguments as getopt_long does. Unless they may be mixed, the first operand ends the options.
func (t optionTable) parse(args []string, mixed bool) (given options, operands []string, err error) {
	given = options{}
	add := func(o *option, value string, joined bool) error {
		switch {
		case o.use == refused:
			return fmt.Errorf("--%s is not supported on Meros, and ignoring it would change the result", o.names[0])
		case o.value == "" && joined:
			return fmt.Errorf("--%s %.80q: the option takes no value", o.names[0], value)
		case o.value == "=" && !joined && len(args) == 0:
			return fmt.Errorf("--%s needs a value", o.names[0])
		case o.value == "=" && !joined:
			value, args = args[0], args[1:]
		}
		given[o.names[0]] = append(given[o.names[0]], value)
		return nil
	}
	for len(args) > 0 && err == nil {
		arg := args[0]
		args = args[1:]
		switch {
		case arg == "--":
			return given, append(operands, args...), nil
		case strings.HasPrefix(arg, "--"):
			name, value, joined := strings.Cut(arg[2:], "=")
			var o *option
			if o, err = t.long(name); err == nil {
				err = add(o, value, joined)
			}
		case len(arg) > 1 && arg[0] == '-':
			for rest := arg[1:]; rest != "" && err == nil; {
				switch i := slices.IndexFunc(t, func(o option) bool { return o.short == rest[:1] }); {
				case i < 0:
					err = fmt.Errorf("unrecognized option %q; --help lists the options", "-"+rest[:1])
				case t[i].value == "":
					err, rest = add(&t[i], "", false), rest[1:]
				default:
					err, rest = add(&t[i], rest[1:], len(rest) > 1), ""
				}
			}
		case mixed:
			operands = append(operands, arg)
		default:
			return given, append([]string{arg}, args...), nil
		}
	}
	if err != nil {
		return nil, nil, &optionError{err}
	}
	return given, operands, nil
}

// fromEnvironment returns the options that variables stand for, given the option of each without its prefix.
func (t optionTable) fromEnvironment(prefix string, names map[string]string) (options, error) {
	all := options{}
	for _, variable := range slices.Sorted(maps.Keys(names)) {
		o, err := t.long(names[variable])
		if err != nil {
			return nil, err
		}
		arg, value := "--"+o.names[0], os.Getenv(prefix+variable)
		switch {
		case value == "", o.value == "" && !strings.EqualFold(value, "yes") && atoi(value) == 0:
			continue
		case o.value != "":
			arg += "=" + value
		}
		given, _, err := t.parse([]string{arg}, false)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", prefix+variable, err)
		}
		maps.Copy(all, given)
	}
	return all, nil
}

// override adds options of a higher precedence, which also displace those that they exclude.
func (o options) override(higher options) {
	for _, group := range [][]string{memoryOptions, {"requeue", "no-requeue"}} {
		if slices.ContainsFunc(group, higher.has) {
			maps.DeleteFunc(o, func(name string, _ []string) bool { return slices.Contains(group, name) })
		}
	}
	maps.Copy(o, higher)
}

func (o options) has(name string) bool { return len(o[name]) > 0 }

// last returns the value that was given last, or "".
func (o options) last(name string) string {
	if values := o[name]; len(values) > 0 {
		return values[len(values)-1]
	}
	return ""
}

// list returns the items of all values, which have commas between them.
func (o options) list(name string) []string { return splitList(strings.Join(o[name], ",")) }

// splitList splits at the commas that are not in brackets, and drops empty items.
func splitList(text string) []string {
	depth := 0
	return strings.FieldsFunc(text, func(r rune) bool {
		switch r {
		case '[':
			depth++
		case ']':
			depth--
		}
		return r == ',' && depth <= 0
	})
}

// A reader converts the values of options, and keeps the first error.
type reader struct {
	options
	err error
}

// read returns the zero value for an option that was not given.
func read[T any](r *reader, name string, parse func(string) (T, error)) (value T) {
	if !r.has(name) {
		return value
	}
	value, err := parse(strings.TrimSpace(r.last(name)))
	if err != nil && r.err == nil {
		r.err = badValue(name, r.last(name), err)
	}
	return value
}

func between(least, most int) func(string) (int, error) {
	return func(text string) (int, error) {
		n, err := strconv.Atoi(text)
		if err != nil || n < least || n > most {
			return 0, fmt.Errorf("must be a whole number from %d to %d", least, most)
		}
		return n, nil
	}
}

// oneOf returns a parser of a choice among words.
func oneOf(words ...string) func(string) (string, error) {
	return func(text string) (string, error) {
		if text = strings.ToLower(text); !slices.Contains(words, text) {
			return "", fmt.Errorf("must be %s", strings.Join(words, " or "))
		}
		return text, nil
	}
}
