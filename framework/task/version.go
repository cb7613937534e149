package task

import (
	"context"
	"fmt"

	"github.com/meros-project/meros/internal/base/envelope"
)

// WithVersion returns f with a version from 0 to 1,000,000; the default is 0. Raise it with a change
// that open calls must not follow, and keep their branch under [Version]. A program whose version is
// lower than a call's parks that call. Storing a version above 0 costs a call one attempt and one wait.
//
// Unlike With, it defines the function anew, so pass its result to Funcs. It panics if the version is
// out of range.
func (f *Function[In, Out]) WithVersion(version int) *Function[In, Out] {
	if version < 0 || version > envelope.MaxVersion {
		panic(fmt.Errorf("task: the version of function %q is %d (allowed: 0 to %d)", f.def.name, version, envelope.MaxVersion))
	}
	g := f.redefine()
	g.def.version = version
	return g
}

func (f *Function[In, Out]) redefine() *Function[In, Out] {
	g := *f
	g.def = new(*f.def)
	return &g
}

// Version returns the version that the calling function had when its call first stored a child, a wait
// or a clean-up. Until then it is the present one. Each round of [Continue] has its own. It is 0 for a
// context that is not a function's.
func Version(ctx context.Context) int {
	switch a := attemptOf(ctx); {
	case a == nil:
		return 0
	case a.given.HasHistory():
		return a.given.Version()
	default:
		return a.def.version
	}
}

// versionSuspension stores the version by itself, so that no failover leaves steps without it.
func (a *attempt) versionSuspension() *envelope.Report {
	return &envelope.Report{Kind: envelope.Suspended, Text: fmt.Sprintf("suspended to store its version, %d", a.def.version),
		Wait: envelope.VersionWait(a.def.version), Program: a.program(), Progress: a.reporter.latest}
}
