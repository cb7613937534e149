package supervisor

import (
	"os"

	"github.com/meros-project/meros/isolation/function"
)

// dataDescriptor is where a function task finds its Data.
const dataDescriptor = 3

func runFunction(name string, funcs function.Funcs) int {
	_ = os.Unsetenv(roleVariable)
	return function.Run(name, funcs, os.NewFile(dataDescriptor, "data"))
}
