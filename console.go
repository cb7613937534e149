//go:build !meros_noconsole

package meros

import (
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/console"
)

func defaultConsole() master.Console { return console.New() }
