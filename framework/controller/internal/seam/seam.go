// Package seam lets controllertest and the benchmarks run a controller without a node.
package seam

import (
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/controller/internal/core"
	"github.com/meros-project/meros/framework/store"
)

// Parts are the inside of a Controller.
type Parts struct {
	// Pass calls the kind's functions; see core.Config.
	Pass func(core.Input) core.Result
	// Instance returns the scheduler of one process. It starts no goroutine unless a request has a Caller.
	Instance func(store.Store, Hooks) Instance
}

// Hooks are called as handlers. Each may be nil.
type Hooks struct {
	// Loading is called before a new leader reads the store.
	Loading func()
	// Pass wraps each pass. It must not call the Instance.
	Pass func(in core.Input, run func(core.Input) core.Result) core.Result
	// Commit is called before each commit, and after it has succeeded, before anything follows from it.
	Commit func(stored bool)
	// Stepped is called after each step of the core and its effects.
	Stepped func()
}

// An Instance leads or stands by.
type Instance interface {
	framework.Scheduler
	// Framework completes the configuration of its session.
	Framework(framework.Config) framework.Config
	// Do and View return false, and call nothing, unless the instance leads.
	Do(q core.Request, done func(core.Reply)) bool
	View(look func(*core.Core)) bool
}

// A Handle is embedded in a Controller, which thereby exports nothing more. It hides the type
// of its *Parts, or every user's package would compile the core's types.
type Handle struct{ held any }

// Hold returns a Handle for Of.
func Hold(p Parts) Handle { return Handle{&p} }

func (h Handle) parts() any { return h.held }

// Of returns the parts of a Controller.
func Of(c interface{ parts() any }) *Parts { return c.parts().(*Parts) }
