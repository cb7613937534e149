package warmcall

import (
	"fmt"

	"github.com/meros-project/meros/offer"
)

// Validate refuses a new warm call that could never be launched.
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
	case t.Lease != 0:
		return "Lease"
	case t.DiskIO != offer.DiskIO{}:
		return "DiskIO"
	case t.Streams != nil:
		return "Streams"
	case len(t.Ports) > 0:
		return "Ports"
	case t.Discovery != nil && t.Discovery.Access.Private():
		return "Discovery.Access"
	case t.Resolver != nil:
		return "Resolver"
	case t.Files != nil && len(t.Files.Inputs) > 0:
		return "Files.Inputs"
	}
	return ""
}

// IgnoredFields returns the fields of a warm call that have no effect in a worker. Released programs
// may set them, so they are not refused.
func IgnoredFields(t *offer.Task) (fields []string) {
	if !Is(t) {
		return nil
	}
	add := func(field string, isSet bool) {
		if isSet {
			fields = append(fields, field)
		}
	}
	add("Check", t.Check != nil)
	add("Health", t.Health != nil)
	add("WorkingDir", t.WorkingDir != "")
	add("Rlimits", len(t.Rlimits) > 0)
	add("ShmSize", t.ShmSize != 0)
	add("Warning", t.Warning != nil)
	add("StopSignal", t.StopSignal != 0)
	return fields
}
