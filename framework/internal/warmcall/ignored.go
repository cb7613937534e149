package warmcall

import "github.com/meros-project/meros/offer"

// IgnoredFields returns the fields of a warm call that have no effect in a worker. A launcher refuses
// them in a submission, but a stored call or its Config.Prepare may still have them.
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
