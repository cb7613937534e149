package cmdutil

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/pflag"
)

// explainValue words a bad number, boolean or duration as our other errors are, with the flag's unit.
func explainValue(err error) error {
	bad, ok := errors.AsType[*pflag.InvalidValueError](err)
	if !ok {
		return err
	}
	kind := bad.GetFlag().Value.Type()
	var allowed string
	switch {
	case kind == "bool", kind == "duration", kind == "float64":
		allowed = bad.Unwrap().Error()
	case strings.HasPrefix(kind, "uint"):
		allowed = "must be a whole number from 0"
	case strings.HasPrefix(kind, "int"):
		allowed = "must be a whole number"
	default:
		return err
	}
	if unit, _ := pflag.UnquoteUsage(bad.GetFlag()); unit == "MB" || unit == "MiB" {
		allowed += ", in " + unit
	}
	return fmt.Errorf("--%s %.100q: %s", bad.GetFlag().Name, bad.GetValue(), allowed)
}
