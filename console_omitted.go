//go:build meros_noconsole

package meros

import "github.com/meros-project/meros/master"

// defaultConsole links no console. Its templates call methods by name, for which the linker keeps
// every exported method of the program.
func defaultConsole() master.Console { return nil }
