package transient

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer"
)

func TestUpgrade_SpreadsInstancesThatACutHasCrowded(t *testing.T) {
	c := frameworktest.New(t, frameworktest.Config{Seed: 1, Slaves: 2,
		Runs: func(*rand.Rand, *offer.Task) (time.Duration, offer.Exit) { return 1000 * time.Hour, offer.Exit{} }})
	m, err := marathon.New(marathon.Config{Store: store.InCluster()})
	require.NoError(t, err)
	f := c.Start(framework.Config{Name: "marathon", FailoverTimeout: time.Hour}, m)
	c.Run(20 * time.Second)
	deploy := func(cmd string) {
		body := []byte(`{"cmd":"` + cmd + `","cpus":0.1,"mem":32,"instances":4}`)
		m.Do(marathon.Request{Do: marathon.Put, ID: "/web", Body: body}, func(_ marathon.Result, err error) { require.NoError(t, err) })
	}
	settled := func() (perSlave [2]int) {
		c.Run(5 * time.Minute)
		for _, p := range f.Processes() {
			if p.Ended.IsZero() {
				perSlave[p.Slave]++
			}
		}
		return perSlave
	}
	deploy("v1")
	require.Equal(t, [2]int{2, 2}, settled())
	c.CutSlave(0, 2*time.Minute)
	require.Equal(t, [2]int{0, 4}, settled())
	deploy("v2")
	require.Equal(t, [2]int{2, 2}, settled())
}
