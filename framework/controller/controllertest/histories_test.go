package controllertest

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/controller/internal/controllercore"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/internal/testutil/histories"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func TestHistories(t *testing.T) {
	kind := controller.Kind[histories.Spec, int]{Name: "shards", Reconcile: reconcileShards, Inputs: []controller.Input{restartShards, restartsSent}}
	histories.Run(t, func(t testing.TB, cfg frameworktest.Config, play func(*frameworktest.Cluster, histories.Subject)) {
		Run(t, kind, Config{Cluster: cfg}, func(c *Cluster[histories.Spec, int]) { play(c.Cluster, shards{c}) })
	})
}

// The status is how many restarts the object has had.
type shardsObject = controller.Object[histories.Spec, int]

const (
	restartShards = controller.Event[struct{}]("restart")
	restartsSent  = controller.Value[int]("restarts-sent")
)

func revisionOf(o *shardsObject) string { return fmt.Sprint(o.Spec.Revision, o.Spec.Size, o.Status) }

func reconcileShards(o *shardsObject, p *controller.Pass) error {
	if _, taken := restartShards.Take(p); taken {
		o.Status++
	}
	if sent, _, _ := restartsSent.Get(p); o.Status > sent {
		return fmt.Errorf("%d restarts were taken, of %d", o.Status, sent)
	}
	for _, t := range p.Tasks() {
		if n, _ := strconv.Atoi(t.Key); n >= o.Spec.Instances || t.Revision != revisionOf(o) {
			p.Stop(t.Key)
		}
	}
	var preferences []launcher.Constraint
	if o.Spec.Rack != "" {
		preferences = []launcher.Constraint{{Field: "rack", Op: launcher.Is, Value: o.Spec.Rack}}
	}
	for n := range o.Spec.Instances {
		p.Start(strconv.Itoa(n), revisionOf(o), launcher.Task{Preferences: preferences,
			Task:    offer.Task{Resources: resource.Must("cpus:0.1;mem:32"), Command: &offer.Command{Value: "serve"}, Endless: true},
			Volumes: []launcher.Volume{{Path: "data", Size: resource.Units(int64(o.Spec.Size))}}})
	}
	return nil
}

// shards is the histories.Subject of the object "db".
type shards struct {
	c *Cluster[histories.Spec, int]
}

func (s shards) Apply(spec histories.Spec) {
	s.c.Apply("db", spec)
}

func (s shards) Delete() {
	s.c.Delete("db", controller.DeleteOptions{Wipe: true})
	s.c.Eventually("it is deleted", func() bool { return s.c.Object("db").Deleted })
}

func (s shards) Restart(spec histories.Spec) {
	s.Apply(spec)
	want := s.c.Object("db").Status + 1
	s.c.Set("db", restartsSent, want)
	s.c.Send("db", restartShards, "", struct{}{})
	s.c.Eventually("the event is taken", func() bool { return s.c.Object("db").Status == want })
}

// RollBack also deploys the controller, while the tasks are being replaced.
func (s shards) RollBack(to histories.Spec) {
	s.Apply(to)
	Deploy(s.c, s.c.kind)
}

func (s shards) Kill(d time.Duration) { s.c.KillControllers(d) }

func (s shards) GiveUp(volume string) {
	for _, h := range []kindapi.Hold{{Token: "t", Filled: []int{0}}, {Token: "t", Release: true}} {
		s.c.request(controllercore.Request{Verb: controllercore.Hold, Name: "db", Volumes: strings.TrimSuffix(volume, ".0"), Hold: h})
	}
}

func (s shards) Adopt(volume string) {
	s.c.request(controllercore.Request{Verb: controllercore.Adopt, Name: "db", Volumes: strings.TrimSuffix(volume, ".0")})
}

func (s shards) State() (defined, steady bool) {
	o, tasks := s.c.Object("db"), s.c.Tasks("db")
	steady = len(tasks) == o.Spec.Instances
	for _, t := range tasks {
		steady = steady && t.Ready && t.Revision == revisionOf(&o)
	}
	return !o.Deleted, steady
}
