package histories

import (
	"fmt"
	"time"
)

// A Check says how a web app's instances are checked. Another instance on the same host can answer
// any but OwnPort.
type Check int

// The checks.
const (
	FixedPort        Check = iota // by the framework, at a port that the program has built in
	FixedPortBySlave              // likewise, by the slave
	Command                       // by a command that asks that port
	OwnPort                       // by the framework, at a port that is chosen for the task
	checkKinds
)

// A Releaser is a Subject that also has a web app, with at most one instance on each host.
type Releaser interface {
	// Release deploys a version of the web app. A broken one runs, but never listens.
	Release(instances int, check Check, broken bool)
	// Listening counts the web app's processes that serve, by the truth.
	Listening() int
	DeleteWeb()
}

// releaseBroken upgrades a web app that is on every host, so that a new instance has no place of its own.
func (u *user) releaseBroken(n int) {
	releaser, can := u.subject.(Releaser)
	if !can {
		return
	}
	u.settle()

	check := Check(n) % checkKinds
	releaser.Release(slaves, check, false)
	u.cluster.Until(10*time.Minute, func() bool { return releaser.Listening() > 0 })
	u.wait(30 * time.Second)

	releaser.Release(slaves, check, true)
	for range 30 {
		u.wait(3 * time.Second)
		if releaser.Listening() == 0 {
			panic(&failure{rule: "a broken release takes the last healthy instance", detail: fmt.Sprint("check ", check)})
		}
	}
	releaser.DeleteWeb()
}
