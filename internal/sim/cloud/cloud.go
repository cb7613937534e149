// Package cloud is a fake cloud for the simulator, with the faults of a real one, and the driver that
// runs the pools' core against it. Its tests have a scenario for each thing that can cost money.
//
// TestWorlds plays random pools, quotas and faults; -worlds.seed and -worlds.seeds choose the worlds.
package cloud

import (
	"errors"
	"fmt"
	"time"

	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// ErrThrottled is the answer of a cloud that has done nothing, or will not say.
var ErrThrottled = errors.New("request limit exceeded")

// An Instance is one machine.
type Instance struct {
	pool.Machine
	Pool        string
	Made, Ended time.Time
	Slave       int // its index in the world; negative until it has booted
}

// A Cloud makes the slaves of a world. Its fields may be changed between two steps.
type Cloud struct {
	// Boot is the time from a request until its slave starts.
	Boot time.Duration
	// Sizes are the real resources of types that have less than they say. Full types have no capacity,
	// and Duds never start a slave.
	Sizes      map[string]string
	Full, Duds map[string]bool
	// Capacity is how many instances of a type may run at once, for the types that have a limit.
	Capacity map[string]int
	// Vague reports a lack of capacity as an ordinary error, which leaves the outcome unknown.
	Vague bool
	// Support is what its slaves can run.
	Support offer.Support
	// Down fails every call. Mute carries out creations and deletions, and fails them all the same.
	Down, Mute bool
	// Lag is the age below which an instance is found only by a repeated Create or by its ID, and
	// LagByID the age below which Delete does not find it even so.
	Lag, LagByID time.Duration
	// Hide leaves instances out of listings.
	Hide func(*Instance) bool

	Instances []*Instance
	// Calls counts all calls, Peak is the most instances that have run at once, and Killed counts the
	// tasks that ran on instances when Delete ended them.
	Calls, Peak, Killed int
	// Refused counts the requests that found no capacity, by type.
	Refused map[string]int

	world *sim.World
}

// New returns a cloud with boots of a minute.
func New(w *sim.World) *Cloud {
	return &Cloud{Boot: time.Minute, Refused: map[string]int{}, world: w}
}

// Running returns the instances that have not ended.
func (c *Cloud) Running() (list []*Instance) {
	for _, in := range c.Instances {
		if !in.Machine.Ended {
			list = append(list, in)
		}
	}
	return list
}

// Hours returns for how long all instances have run.
func (c *Cloud) Hours() (sum float64) {
	for _, in := range c.Instances {
		if in.Machine.Ended {
			sum += in.Ended.Sub(in.Made).Hours()
		} else {
			sum += c.world.Now().Sub(in.Made).Hours()
		}
	}
	return sum
}

// Create is pool.Provider's.
func (c *Cloud) Create(r pool.Request) (pool.Machine, error) {
	if c.Calls++; c.Down {
		return pool.Machine{}, ErrThrottled
	}
	in := c.find(r.Key)
	if in == nil {
		if !c.hasCapacity(r.Type.Name) {
			c.Refused[r.Type.Name]++
			if c.Vague {
				return pool.Machine{}, fmt.Errorf("%s: the request has failed", r.Type.Name)
			}
			return pool.Machine{}, fmt.Errorf("%s: %w", r.Type.Name, pool.ErrNoCapacity)
		}
		attributes, err := offer.ParseAttributes(r.Attributes)
		if err != nil {
			return pool.Machine{}, fmt.Errorf("%w: %w", pool.ErrRejected, err)
		}
		in = c.launch(r, attributes)
	}
	if c.Mute {
		return pool.Machine{}, ErrThrottled
	}
	return in.Machine, nil
}

func (c *Cloud) hasCapacity(kind string) bool {
	left, limited := c.Capacity[kind]
	for _, in := range c.Running() {
		if in.Type == kind {
			left--
		}
	}
	return !c.Full[kind] && (!limited || left > 0)
}

func (c *Cloud) find(key string) *Instance {
	for _, in := range c.Instances {
		if in.Key == key {
			return in
		}
	}
	return nil
}

func (c *Cloud) launch(r pool.Request, attributes []offer.Attribute) *Instance {
	in := &Instance{Machine: pool.Machine{Key: r.Key, ID: fmt.Sprint("i-", len(c.Instances)+1), Type: r.Type.Name}, Pool: r.Pool,
		Made: c.world.Now(), Slave: -1}
	c.Instances = append(c.Instances, in)
	c.Peak = max(c.Peak, len(c.Running()))
	size, smaller := c.Sizes[r.Type.Name]
	if !smaller {
		size = r.Type.Resources
	}
	resources := resource.Must(size)
	if resources.Scalar(resource.Disk) == 0 { // a slave measures it
		resources = resources.Add(resource.Must("disk:10000"))
	}
	if !c.Duds[r.Type.Name] {
		c.world.After(c.Boot, func() {
			if !in.Machine.Ended {
				in.Slave = c.world.Slaves()
				c.world.AddSlave(sim.Machine{Resources: resources, Attributes: attributes, Support: c.Support})
			}
		})
	}
	return in
}

// Delete is pool.Provider's.
func (c *Cloud) Delete(m pool.Machine) error {
	if c.Calls++; c.Down {
		return ErrThrottled
	}
	if in := c.find(m.Key); in != nil && (m.ID != "" && c.world.Now().Sub(in.Made) >= c.LagByID || c.visible(in)) {
		c.Killed += c.End(in)
	}
	if c.Mute {
		return ErrThrottled
	}
	return nil
}

// End ends an instance, as when it is reclaimed, and returns how many tasks ran on it.
func (c *Cloud) End(in *Instance) int {
	if in.Machine.Ended {
		return 0
	}
	in.Machine.Ended, in.Ended = true, c.world.Now()
	if in.Slave < 0 {
		return 0
	}
	return c.world.RemoveSlave(in.Slave)
}

func (c *Cloud) visible(in *Instance) bool { return c.world.Now().Sub(in.Made) >= c.Lag }

// List is pool.Provider's. An instance is listed for an hour after its end.
func (c *Cloud) List(scope pool.Scope) (list []pool.Machine, err error) {
	if c.Calls++; c.Down {
		return nil, ErrThrottled
	}
	for _, in := range c.Instances {
		if in.Pool == scope.Pool && c.visible(in) && (c.Hide == nil || !c.Hide(in)) && (!in.Machine.Ended || c.world.Now().Sub(in.Ended) < time.Hour) {
			list = append(list, in.Machine)
		}
	}
	return list, nil
}
