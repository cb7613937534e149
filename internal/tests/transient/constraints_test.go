package transient

import (
	"fmt"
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

// Six slaves are in three racks. An instance keeps its place through a short cut, but not for ever.
func TestConstraints_ALostInstanceGivesUpItsPlace(t *testing.T) {
	for _, constraint := range []string{`"rack","UNIQUE"`, `"rack","MAX_PER","1"`, `"hostname","CLUSTER"`} {
		t.Run(constraint, func(t *testing.T) {
			c := frameworktest.New(t, frameworktest.Config{Seed: 1, Slaves: 6,
				Runs: func(*rand.Rand, *offer.Task) (time.Duration, offer.Exit) { return 1000 * time.Hour, offer.Exit{} }})
			m, err := marathon.New(marathon.Config{Store: store.InCluster()})
			require.NoError(t, err)
			f := c.Start(framework.Config{Name: "marathon", FailoverTimeout: time.Hour}, m)
			c.Run(20 * time.Second)
			body := fmt.Appendf(nil, `{"id":"web","cmd":"serve","cpus":0.5,"instances":3,"constraints":[[%s]]}`, constraint)
			m.Do(marathon.Request{Do: marathon.Create, Body: body}, func(_ marathon.Result, err error) { require.NoError(t, err) })
			c.Run(time.Minute)
			host := f.Processes()[0].Slave

			c.CutSlave(host, 50*time.Second)
			c.Run(3 * time.Minute)
			require.True(t, f.Processes()[0].Ended.IsZero())
			require.Equal(t, 3, c.Running())

			c.CutSlave(host, 5*time.Minute)
			c.Run(2 * time.Minute)
			require.Greater(t, c.Running(), 3, "it is replaced")
			c.Run(5 * time.Minute)
			require.Equal(t, 3, c.Running())
			require.False(t, f.Processes()[0].Ended.IsZero())
		})
	}
}
