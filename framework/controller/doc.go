// Package controller makes a framework out of a type and one function.
//
// A [Kind] says what an object looks like, and its Reconcile function says which tasks should exist
// for it. The package stores the objects in the masters' log, places, restarts and adopts the tasks,
// and serves a REST API, which the meros command and the console use.
//
//	type Spec struct{ Command string }
//
//	kind := controller.Kind[Spec, struct{}]{Name: "daemon",
//		Reconcile: func(o *controller.Object[Spec, struct{}], p *controller.Pass) error {
//			revision := controller.Revision(o.Spec)
//			if t, ok := p.Task("main"); ok && t.Revision != revision {
//				p.Stop("main")
//			}
//			p.Start("main", revision, launcher.Task{Task: offer.Task{Endless: true,
//				Resources: resource.Must("cpus:0.1;mem:32"),
//				Command:   &offer.Command{Shell: true, Value: o.Spec.Command}}})
//			return nil
//		}}
//	daemons, err := controller.New(kind, controller.Config{})
//	err = node.Register(kind.Name, daemons.Serve)
//	_, err = daemons.Apply(ctx, "clock", Spec{Command: "while sleep 1; do date; done"})
//
// One call of Reconcile is a [Pass], and is a transaction. It sees all that the pass before has done.
// Its edits and its status are stored together, and launches and kills follow the commit.
//
// A pass does no I/O. Measurements reach it as a [Value] and requests as an [Event], from clients or
// from Kind.Lead.
//
// docs/controllers.md is the reference, with all limits.
package controller
