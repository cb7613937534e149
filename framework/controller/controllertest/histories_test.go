package controllertest

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/controller/internal/core"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/testutil/histories"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func TestHistories(t *testing.T) {
	kind := controller.Kind[shardsSpec, struct{}]{Name: "shards", Reconcile: reconcileShards}
	histories.Run(t, func(t testing.TB, cfg frameworktest.Config, play func(*frameworktest.Cluster, histories.Subject)) {
		Run(t, kind, Config{Cluster: cfg}, func(c *Cluster[shardsSpec, struct{}]) { play(c.Cluster, shards{c}) })
	})
}

type shardsSpec struct {
	Wanted   histories.Spec
	Restarts int
}

func (s shardsSpec) revision() string {
	return fmt.Sprint(s.Wanted.Revision, s.Wanted.Size, s.Restarts)
}

func reconcileShards(o *controller.Object[shardsSpec, struct{}], p *controller.Pass) error {
	for _, t := range p.Tasks() {
		if n, _ := strconv.Atoi(t.Key); n >= o.Spec.Wanted.Instances || t.Revision != o.Spec.revision() {
			p.Stop(t.Key)
		}
	}
	for n := range o.Spec.Wanted.Instances {
		p.Start(strconv.Itoa(n), o.Spec.revision(), launcher.Task{
			Task:    offer.Task{Resources: resource.Must("cpus:0.1;mem:32"), Command: &offer.Command{Value: "serve"}, Endless: true},
			Volumes: []launcher.Volume{{Path: "data", Size: resource.Units(int64(o.Spec.Wanted.Size))}}})
	}
	return nil
}

// shards is the histories.Subject of the object "db".
type shards struct {
	c *Cluster[shardsSpec, struct{}]
}

func (s shards) Apply(spec histories.Spec) {
	s.c.Apply("db", shardsSpec{spec, s.c.Object("db").Spec.Restarts})
}

func (s shards) Delete() {
	s.c.Delete("db", controller.DeleteOptions{Wipe: true})
	s.c.Eventually("it is deleted", func() bool { return s.c.Object("db").Deleted })
}

func (s shards) Restart(spec histories.Spec) {
	s.c.Apply("db", shardsSpec{spec, s.c.Object("db").Spec.Restarts + 1})
}

func (s shards) RollBack(to histories.Spec) { s.Apply(to) }
func (s shards) Kill(d time.Duration)       { s.c.KillControllers(d) }
func (s shards) GiveUp(volume string)       { s.c.Fatalf("a controller cannot give up %s", volume) }

func (s shards) Adopt(volume string) {
	s.c.request(core.Request{Verb: core.Adopt, Name: "db", Volumes: strings.TrimSuffix(volume, ".0")})
}

func (s shards) State() (defined, steady bool) {
	o, tasks := s.c.Object("db"), s.c.Tasks("db")
	steady = len(tasks) == o.Spec.Wanted.Instances
	for _, t := range tasks {
		steady = steady && t.Ready && t.Revision == o.Spec.revision()
	}
	return !o.Deleted, steady
}
