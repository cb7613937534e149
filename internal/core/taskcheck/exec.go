package taskcheck

import (
	"fmt"
	"strings"

	"github.com/meros-project/meros/offer"
)

// Command returns an offer.Refusal if no process could be given the command. With an image, the
// command may leave the program to it.
func Command(c *offer.Command, image bool) error {
	switch {
	case c.Shell && c.Value == "":
		return refuseField("command.value: is empty (allowed: a line for the shell)")
	case !c.Shell && c.Value == "" && !image && (len(c.Arguments) == 0 || c.Arguments[0] == ""):
		return refuseField("command.value: is empty (allowed: a program's path or name)")
	}
	if err := checkNoNUL("command.value", c.Value); err != nil {
		return err
	}
	for i, a := range c.Arguments {
		if err := checkNoNUL(fmt.Sprintf("command.arguments[%d]", i), a); err != nil {
			return err
		}
	}
	return Variables("command.environment", c.Environment)
}

// refuseField is a Refusal, whose Reason says that the task is what is wrong.
func refuseField(format string, args ...any) error {
	return offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf(format, args...))
}

// Variables returns an offer.Refusal if no process could be given the variables in this field.
func Variables(field string, vars []offer.Variable) error {
	for i, v := range vars {
		at := fmt.Sprintf("%s[%d]", field, i)
		switch {
		case v.Name == "":
			return refuseField("%s.name: is empty (allowed: a variable's name)", at)
		case strings.Contains(v.Name, "="):
			return refuseField("%s.name: %.100q has a '=', which ends a variable's name (allowed: a name without)", at, v.Name)
		}
		if err := checkNoNUL(at+".name", v.Name); err != nil {
			return err
		}
		if err := checkNoNUL(at+".value", v.Value); err != nil {
			return err
		}
	}
	return nil
}

// checkNoNUL looks for the byte that ends strings in the operating system: what follows would get lost.
func checkNoNUL(field, text string) error {
	if i := strings.IndexByte(text, 0); i >= 0 {
		return refuseField("%s: has a NUL byte at %d of %d, which no program can be given (allowed: every other byte)", field, i, len(text))
	}
	return nil
}
