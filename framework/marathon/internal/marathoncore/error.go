package marathoncore

import (
	"fmt"

	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
)

// Errorf makes a spec.Error without details.
func Errorf(status int, format string, args ...any) *spec.Error {
	return &spec.Error{Status: status, Message: fmt.Sprintf(format, args...)}
}

// errNotStored is the refusal of a request whose commit has just failed.
func (c *Core) errNotStored(cause string) *spec.Error {
	e := Errorf(503, "Nothing was changed, since it could not be stored: %s", cause)
	if c.full {
		e.Reason = offer.ReasonLimitReached
	}
	return e
}
