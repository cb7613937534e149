package marathon_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/marathon"
)

// A wish is what a client has asked of an app.
type wish struct {
	cmd       string
	instances int // -1: the app is gone
	number    int
}

// A customer changes apps at random, and remembers what was answered: what was not may have been carried out or not.
type customer struct {
	*service
	rnd   *rand.Rand
	sure  map[string]wish
	maybe map[string][]wish
	asked int
}

func (c *customer) change() {
	id := fmt.Sprintf("/app-%d", c.rnd.IntN(4))
	c.asked++
	w := wish{fmt.Sprintf("serve %d", c.rnd.IntN(3)), c.rnd.IntN(4), c.asked}
	b, err := json.Marshal(map[string]any{"cmd": w.cmd, "instances": w.instances, "cpus": 0.1, "mem": 32, "backoffSeconds": 1, "maxLaunchDelaySeconds": 10})
	require.NoError(c.t, err)
	r := marathon.Request{Do: marathon.Put, ID: id, Body: b, Force: c.rnd.IntN(3) > 0}
	switch c.rnd.IntN(8) {
	case 0:
		r.Do, w.instances = marathon.Delete, -1
	case 1:
		if len(c.maybe[id]) > 0 {
			return
		}
		r.Do, w = marathon.Restart, c.sure[id]
		w.number = c.asked
	}
	process := c.m
	c.maybe[id] = append(c.maybe[id], w)
	c.m.Do(r, func(_ marathon.Result, err error) {
		var refused *marathon.Error
		switch {
		case process != c.m: // nobody hears the answer of a process that is dead
		case err == nil:
			c.sure[id] = w
			c.maybe[id] = slices.DeleteFunc(c.maybe[id], func(x wish) bool { return x.number <= w.number })
		case asError(err, &refused) && refused.Status < 500: // nothing was changed
			c.maybe[id] = slices.DeleteFunc(c.maybe[id], func(x wish) bool { return x.number == w.number })
		}
	})
}

func asError(err error, to **marathon.Error) bool {
	e, is := err.(*marathon.Error)
	*to = e
	return is
}

// is reports whether an app is as a wish has it.
func (c *customer) is(id string, w wish) bool {
	a, ok := c.m.App(id)
	if w.instances < 0 {
		return !ok
	}
	return ok && a.Cmd == w.cmd && a.Instances == w.instances
}

// Whatever is asked for while masters, slaves, networks and Marathon itself fail: what was answered is so, what was refused is not, and a minute after the last
// fault exactly that runs.
func TestWhatIsAnsweredIsSoWhateverFails(t *testing.T) {
	for seed := uint64(1); seed <= seeds(t, 8); seed++ {
		s := serve(t, frameworktest.Config{Seed: seed, Slaves: 5, Faults: frameworktest.NetworkFaults | frameworktest.MasterFaults | frameworktest.SlaveFaults |
			frameworktest.Reboots})
		c := &customer{service: s, rnd: rand.New(rand.NewPCG(seed, 7)), sure: map[string]wish{}, maybe: map[string][]wish{}}
		for n := range 4 {
			c.sure[fmt.Sprintf("/app-%d", n)] = wish{instances: -1}
		}
		for range 40 {
			for range c.rnd.IntN(3) {
				c.change()
			}
			s.c.Trouble(time.Duration(c.rnd.IntN(4000)) * time.Millisecond)
			if c.rnd.IntN(10) == 0 {
				s.f.Restart(s.next())
			}
		}
		want := 0
		s.c.Until(time.Minute, func() bool {
			want = 0
			for _, a := range s.m.Apps(false) {
				want += a.Instances
				if a.TasksRunning != a.Instances {
					return false
				}
			}
			return s.leads() && len(s.m.Deployments()) == 0 && s.c.Running() == want
		})
		for id, w := range c.sure {
			found := c.is(id, w)
			for _, other := range c.maybe[id] {
				found = found || c.is(id, other)
			}
			a, _ := s.m.App(id)
			require.True(t, found, "seed %d: %s was to be %+v, or one of %+v, and is %+v", seed, id, w, c.maybe[id], a.App)
		}
		running := map[string]int{}
		for _, p := range s.f.Processes() {
			if p.Ended.IsZero() {
				running[p.Task.Name+" "+p.Task.Command.Value]++
			}
		}
		for _, a := range s.m.Apps(false) {
			require.LessOrEqual(t, running[a.ID[1:]+" "+a.Cmd], a.Instances, "seed %d", seed)
		}
		require.Greater(t, c.asked, 10)
	}
}
