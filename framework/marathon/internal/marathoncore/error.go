package marathoncore

import (
	"fmt"

	"github.com/meros-project/meros/framework/marathon/spec"
)

// Errorf makes a spec.Error without details.
func Errorf(status int, format string, args ...any) *spec.Error {
	return &spec.Error{Status: status, Message: fmt.Sprintf(format, args...)}
}
