// Package console provides the web console of a Meros master.
//
// Pass [New] in master.Config.Console. The master then serves the console at /ui/, on its own port
// and in its Handler, which works under any prefix. meros.New and the meros command do this already.
package console

import (
	"github.com/meros-project/meros/internal/api/console"
	"github.com/meros-project/meros/internal/api/console/host"
	"github.com/meros-project/meros/master"
)

// New returns the console. One value may be given to any number of masters.
func New() master.Console { return builder{} }

type builder struct{}

func (builder) Attach(src host.Source) host.Server { return console.New(src) }
