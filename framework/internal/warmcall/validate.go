package warmcall

import (
	"fmt"

	"github.com/meros-project/meros/offer"
)

// Validate refuses a warm call with a field that would have no effect in a worker. It is for new
// tasks: earlier releases have stored such calls.
func Validate(t *offer.Task) error {
	if field := processField(t); field != "" {
		return fmt.Errorf("field Task.%s is set in a warm call, which shares its worker's process (allowed: without Options.Warm)", field)
	}
	return nil
}

func processField(t *offer.Task) string {
	switch {
	case !Is(t):
		return ""
	case t.Check != nil:
		return "Check"
	case t.Health != nil:
		return "Health"
	case t.Lease != 0:
		return "Lease"
	case t.Streams != nil:
		return "Streams"
	case len(t.Ports) > 0:
		return "Ports"
	case t.Discovery != nil && t.Discovery.Access.Private():
		return "Discovery.Access"
	case t.WorkingDir != "":
		return "WorkingDir"
	case len(t.Rlimits) > 0:
		return "Rlimits"
	case t.ShmSize != 0:
		return "ShmSize"
	case t.Resolver != nil:
		return "Resolver"
	case t.Warning != nil:
		return "Warning"
	case t.Files != nil && len(t.Files.Inputs) > 0:
		return "Files.Inputs"
	case t.StopSignal != 0:
		return "StopSignal"
	}
	return ""
}
