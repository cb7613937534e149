package cloud_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

// A size is cpus and GPUs. Nothing else is scarce in a world.
type size [2]int

// holds returns how many tasks of a size fit.
func (s size) holds(task size) int {
	if task[1] > 0 {
		return min(s[0]/task[0], s[1]/task[1])
	}
	return s[0] / task[0]
}

func (s size) String() string { return fmt.Sprintf("cpus:%d;gpus:%d", s[0], s[1]) }

// A world is a cluster with pools, and all that happens to it.
type world struct {
	Seed   uint64
	Fixed  []size
	Pools  []worldPool
	Roles  []worldRole
	Work   []worldWork
	Faults []worldFault
}

type worldPool struct {
	Name              string
	Min, Max, MaxCost int
	Idle              time.Duration
	Role              string // the only one that it serves, if any
	Types             []worldType
}

// ample is a capacity that no world reaches.
const ample = 99

type worldType struct {
	Name            string
	Size            size
	Price, Capacity int
}

// A worldRole has a quota of cpus.
type worldRole struct {
	Name             string
	Guarantee, Limit int
	Lent             bool
}

type worldWork struct {
	Role         string
	At, Runs     time.Duration // Runs is zero for a service
	Size         size
	Count        int
	Gang, Volume bool
}

type worldFault struct {
	Kind    string // down, mute or failover
	At, For time.Duration
}

func (w *world) String() string {
	text := fmt.Sprintf("seed %d\nfixed %v\npools %+v\nroles %+v\nwork %+v\nfaults %+v", w.Seed, w.Fixed, w.Pools, w.Roles, w.Work, w.Faults)
	return strings.ReplaceAll(text, "} {", "}\n    {")
}

func oneOf[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func generate(seed uint64) *world {
	random := rand.New(rand.NewPCG(seed, 0))
	sometime := func() time.Duration { return time.Duration(random.IntN(15*60)) * time.Second }

	w := &world{Seed: seed, Roles: generateRoles(random)}
	for range oneOf(random, 0, 0, 1, 2) {
		w.Fixed = append(w.Fixed, size{oneOf(random, 4, 8)})
	}
	for i := range oneOf(random, 2, 2, 3) {
		w.Pools = append(w.Pools, generatePool(random, fmt.Sprint("p", i)))
	}
	for range 1 + random.IntN(5) {
		w.Work = append(w.Work, generateWork(random, oneOf(random, 0, sometime(), sometime())))
	}
	for range oneOf(random, 0, 0, 1, 2) {
		kind := oneOf(random, "down", "mute", "failover")
		w.Faults = append(w.Faults, worldFault{kind, sometime(), oneOf(random, 2*time.Minute, 7*time.Minute)})
	}
	return w
}

func generatePool(random *rand.Rand, name string) worldPool {
	p := worldPool{
		Name:    name,
		Max:     oneOf(random, 1, 2, 4, 6),
		MaxCost: oneOf(random, 0, 0, 0, 12),
		Idle:    oneOf(random, 0, 30*time.Second, time.Minute, 3*time.Minute),
		Role:    oneOf(random, "", "", "", "", "dept", "batch"),
	}
	p.Min = min(p.Max, oneOf(random, 0, 0, 0, 1, 2))

	types := []worldType{
		{Name: "small", Size: size{4}, Price: 1},
		{Name: "medium", Size: size{8}, Price: 2},
		{Name: "large", Size: size{16}, Price: 3},
		{Name: "gpu", Size: size{8, 2}, Price: 5},
	}
	for _, i := range random.Perm(len(types))[:oneOf(random, 1, 2, 2)] {
		t := types[i]
		t.Name = name + "-" + t.Name
		t.Capacity = oneOf(random, ample, ample, ample, ample, 0, 1, 2, 3)
		p.Types = append(p.Types, t)
	}
	return p
}

func generateRoles(random *rand.Rand) (roles []worldRole) {
	if random.IntN(2) == 0 {
		roles = append(roles, worldRole{Name: "web", Guarantee: oneOf(random, 2, 4, 8, 24), Lent: random.IntN(2) == 0})
	}
	if random.IntN(2) == 0 {
		team := worldRole{Name: "dept/x", Guarantee: oneOf(random, 0, 2, 6), Lent: random.IntN(3) == 0}
		roles = append(roles, worldRole{Name: "dept", Guarantee: team.Guarantee, Limit: oneOf(random, 8, 8, 16, 32), Lent: team.Lent}, team)
	}
	if random.IntN(4) == 0 {
		roles = append(roles, worldRole{Name: "batch", Limit: oneOf(random, 4, 16)})
	}
	return roles
}

func generateWork(random *rand.Rand, at time.Duration) worldWork {
	k := worldWork{
		Role:  oneOf(random, "batch", "batch", "web", "dept/x", "dept/y", "dept/y"),
		At:    at,
		Runs:  oneOf(random, 0, time.Minute, 2*time.Minute, 8*time.Minute),
		Size:  oneOf(random, size{1}, size{2}, size{3}, size{4}, size{4}, size{8}, size{12}, size{2, 1}, size{4, 2}),
		Count: 1 + random.IntN(4),
	}
	if k.Runs == 0 {
		k.Volume = random.IntN(2) == 0
	} else {
		k.Gang = k.Count > 1 && random.IntN(2) == 0
	}
	return k
}
