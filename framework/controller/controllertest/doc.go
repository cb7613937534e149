// Package controllertest tests a kind in simulated clusters, or one pass without a cluster.
//
//	controllertest.Run(t, kind, controllertest.Config{}, func(c *controllertest.Cluster[Spec, Status]) {
//		c.Always("at most one runs", func() bool { return len(c.Live("db")) <= 1 })
//		c.Apply("db", Spec{Version: 1})
//		c.Trouble(5*time.Minute, func() { c.Apply("db", Spec{Version: 2}) })
//		c.Eventually("it is upgraded", func() bool { return c.Object("db").Status.Version == 2 })
//	})
//
// Two instances of the real controller run on a [frameworktest.Cluster]. Time is virtual, tasks are
// models, and a seed always gives the same run. Each pass is run twice, to catch one that is not a
// pure function. A failure prints the objects, the last processes that failed, the seed and the
// command that repeats it.
package controllertest
