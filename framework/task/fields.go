package task

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/base/fieldname"
	"github.com/meros-project/meros/internal/base/jsonvalue"
)

// A build never drops a field that another build has set: it declines the call, which goes to another
// build or is parked. Two readers accept further fields. JSON from outside the program may have more than
// its reader wants, and a caller has no other build to go to.

// readInput decodes a call's input. It returns the field for which the program must decline the call, if any.
func readInput(given *envelope.Attempt, input []byte, in any) (lacked string, err error) {
	isRaw := given.RawInput && given.Round == 0
	if isRaw || !given.ChecksFields {
		return "", readRaw(input, in, true)
	}
	if err := jsonvalue.CheckTarget(input, in); err != nil {
		return "", err
	}
	dropped, err := jsonvalue.Read(input, in)
	return lackedField(given, dropped), err
}

// lackedByInput is definition.lackedField.
func lackedByInput[In any](given *envelope.Attempt, input []byte) string {
	lacked, _ := readInput(given, input, new(In)) // a call reports that when it runs
	return lacked
}

// readRaw decodes JSON whose further fields pass, unless one looks like a slip for a field that it lacks.
func readRaw(text []byte, into any, checkSpelling bool) error {
	dropped, err := jsonvalue.Read(text, into)
	if err = cmp.Or(jsonvalue.CheckTarget(text, into), err); err != nil || !checkSpelling {
		return err
	}
	return jsonvalue.CheckReplaced(dropped, fieldname.IsNearMiss)
}

// A resultCheck judges the keys that the reader of a call's result has dropped. Its error is ErrSuspended
// if it has declined the reader's own call.
type resultCheck func(id string, dropped []jsonvalue.Drop) error

// checkForCaller fails if a result has a field in place of another, as after a rename.
func checkForCaller(_ string, dropped []jsonvalue.Drop) error {
	return jsonvalue.CheckReplaced(dropped, func(string, string) bool { return true })
}

func (a *attempt) checkStepResult(id string, dropped []jsonvalue.Drop) error {
	if field := lackedField(&a.given, dropped); field != "" {
		return a.decline(fmt.Sprintf("the result of %q", id), field)
	}
	return nil
}

// checkDependencyResult has the rule of a caller, since the reader may want only a part of another
// program's result. A workflow must not fail for it, and is declined instead.
func (a *attempt) checkDependencyResult(id string, dropped []jsonvalue.Drop) error {
	err := checkForCaller(id, dropped)
	switch {
	case err == nil || !a.given.ChecksFields:
		return nil
	case a.isWorkflow():
		return a.checkStepResult(id, dropped)
	}
	return err
}

// lackedField returns the first dropped field that the call may not lose, or "".
func lackedField(given *envelope.Attempt, dropped []jsonvalue.Drop) string {
	if !given.ChecksFields {
		return ""
	}
	for _, d := range dropped {
		if field := envelope.FieldName(d.Key); !slices.Contains(given.Waived.Fields, field) {
			return field
		}
	}
	return ""
}

func describeLack(value, field string) string {
	return fmt.Sprintf("%s has the field %q, which this build lacks", value, field)
}

// decline ends the attempt whatever its function returns, and returns the error for that function.
func (a *attempt) decline(value, field string) error {
	r := failf(envelope.BadInput, "%s", describeLack(value, field))
	r.Fault, r.Difference = envelope.FaultField, &envelope.Waiver{Fields: []string{field}}

	a.mu.Lock()
	defer a.mu.Unlock()
	return a.endWithFault(r)
}
