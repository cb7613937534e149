package cmdutil

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
)

// explainValue replaces the error of Go's parser in a flag's error by what is allowed.
func explainValue(err error) error {
	bad, ok := errors.AsType[*pflag.InvalidValueError](err)
	if !ok {
		return err
	}
	kind := bad.GetFlag().Value.Type()
	_, fromStrconv := errors.AsType[*strconv.NumError](err)
	var allowed string
	switch {
	case strings.HasPrefix(bad.Unwrap().Error(), "time: "):
		allowed = "must be a duration with a unit, as in 30s, 5m or 2h"
	case !fromStrconv:
		return err
	case errors.Is(err, strconv.ErrRange):
		allowed = "is out of range"
	case kind == "bool":
		allowed = "must be true or false"
	case strings.HasPrefix(kind, "uint"):
		allowed = "must be a whole number from 0"
	case strings.HasPrefix(kind, "int"):
		allowed = "must be a whole number"
	default:
		allowed = "must be a number"
	}
	if unit, _ := pflag.UnquoteUsage(bad.GetFlag()); unit == "MB" || unit == "MiB" {
		allowed += ", in " + unit
	}
	return fmt.Errorf("--%s %.100q: %s", bad.GetFlag().Name, bad.GetValue(), allowed)
}
