package supervisor

import (
	"os"

	"github.com/meros-project/meros/isolation/function"
)

// The types of package function, under their earlier names.
type (
	// Task is function.Task.
	Task = function.Task
	// Func is function.Func.
	Func = function.Func
	// Funcs is function.Funcs.
	Funcs = function.Funcs
)

// MaxResult is function.MaxResult.
const MaxResult = function.MaxResult

// ErrResultMissing is function.ErrResultMissing.
var ErrResultMissing = function.ErrResultMissing

// ReadResult is function.ReadResult.
func ReadResult(sandbox, container string) ([]byte, error) {
	return function.ReadResult(sandbox, container)
}

// dataDescriptor is where a function task finds its Data.
const dataDescriptor = 3

func runFunction(name string, funcs Funcs) int {
	_ = os.Unsetenv(roleVariable)
	return function.Run(name, funcs, os.NewFile(dataDescriptor, "data"))
}
