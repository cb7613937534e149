package controllertest

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/controller/internal/controllercore"
	"github.com/meros-project/meros/framework/frameworktest"
)

const add = controller.Event[int]("add")

type (
	sum    struct{ Sum int }
	billed struct {
		Sum    int
		Billed time.Time `json:",omitzero"`
	}
)

func summing(version int) controller.Kind[int, sum] {
	return controller.Kind[int, sum]{Name: "sum", Version: version, Inputs: []controller.Input{add},
		Reconcile: func(o *controller.Object[int, sum], p *controller.Pass) error {
			e, _ := add.Take(p)
			o.Status.Sum += e.Payload
			return nil
		}}
}

func billing(version int) controller.Kind[int, billed] {
	return controller.Kind[int, billed]{Name: "sum", Version: version, Inputs: []controller.Input{add},
		Reconcile: func(o *controller.Object[int, billed], p *controller.Pass) error {
			e, _ := add.Take(p)
			o.Status.Sum += e.Payload
			o.Status.Billed = cmp.Or(o.Status.Billed, p.Now())
			return nil
		}}
}

// Each event counts once, and an added field outlasts a rollback.
func TestDeploy_ThereAndBack(t *testing.T) {
	Run(t, summing(0), Config{Cluster: frameworktest.Config{Seeds: 5}}, func(old *Cluster[int, sum]) {
		old.Apply("a", 0)
		c := Deploy(old, billing(0))
		c.Eventually("it is billed", func() bool { return !c.Object("a").Status.Billed.IsZero() })
		first := c.Object("a").Status.Billed
		c.Always("it is billed once", func() bool { return c.Object("a").Status.Billed.Equal(first) })
		send := func() {
			c.Send("a", add, "", 1)
			c.Send("a", add, "repeated", 100)
		}
		c.Trouble(3*time.Minute, send, func() { Deploy(c, summing(0)) }, send, send, func() { Deploy(old, billing(0)) }, send)
		c.Run(time.Minute)
		require.Equal(t, 104, c.Object("a").Status.Sum)
	})
}

func TestDeploy_HigherVersionLeadsAndDropsFields(t *testing.T) {
	Run(t, billing(0), Config{Cluster: frameworktest.Config{Seeds: 3}}, func(old *Cluster[int, billed]) {
		old.Apply("a", 0)
		var midway controllercore.Input
		old.After(deployGap, func() { midway, _ = old.input("a") })
		c := Deploy(old, summing(1))
		require.Equal(t, 1, midway.Version, "the old instance has yielded")
		require.JSONEq(t, `{"Sum":0}`, string(midway.Status))
		Deploy(c, billing(0))
		c.Eventually("it is frozen", func() bool { return strings.Contains(c.Object("a").Error, "it has version 1") })
	})
}

func TestPass_TakesEvents(t *testing.T) {
	o := &controller.Object[int, sum]{}
	edits, err := Pass(t, summing(0), o, Input{Events: []Sent{{Input: add, Payload: 2}, {Input: add, Payload: 5}}})
	require.NoError(t, err)
	require.Equal(t, []int{0}, edits.Taken)
	require.Equal(t, 2, o.Status.Sum)
}
