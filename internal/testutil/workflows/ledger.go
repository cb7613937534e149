package workflows

import (
	"fmt"
	"maps"
	"slices"
)

// A Ledger has the IDs of the steps and clean-ups that have taken effect.
type Ledger map[string]bool

// Undone reports whether a clean-up of a call has run.
func (l Ledger) Undone(code Code, call string) bool {
	return slices.ContainsFunc(code.Statements, func(s Statement) bool { return l[call+":"+s.ID+"~cleanup"] })
}

// Doubled reports whether both a step of a call and its fallback have taken effect.
func (l Ledger) Doubled(code Code, call string) bool {
	return slices.ContainsFunc(code.Statements, func(s Statement) bool { return l[call+":"+s.ID] && l[call+":"+s.SecondID()] })
}

// CheckResult compares a call's result with what the unedited code returns after these effects.
func (l Ledger) CheckResult(code Code, call string, got Result) error {
	want := Result{}
	for _, s := range code.Statements {
		switch first, second := call+":"+s.ID, call+":"+s.SecondID(); {
		case l[first]:
			want[s.ID] = receipt(first, originalAmount)
		case l[second]:
			want[s.ID] = receipt(second, originalAmount)
		case s.HasStep():
			return fmt.Errorf("%s has a result, but its step %s has had no effect", call, s.ID)
		}
	}
	if !maps.Equal(got, want) {
		return fmt.Errorf("%s has the result %v, and the original code gives %v", call, got, want)
	}
	return nil
}
