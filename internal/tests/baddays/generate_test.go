package baddays

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"
)

// A generator draws one world.
type generator struct {
	*rand.Rand
	world
	victim       string // the app that most incidents strike
	autoRollback bool
}

func pick[T any](g *generator, choices ...T) T { return choices[g.IntN(len(choices))] }

// incidents are those other than a release. A world has each at most once.
var incidents = []func(*generator){
	(*generator).addScaling,
	func(g *generator) { g.add(g.start(), crash(g.target(), 1+g.IntN(3))) },
	func(g *generator) { g.add(g.start(), onHostOf(g.target(), drain, g.duration())) },
	func(g *generator) { g.add(g.start(), onHostOf(g.target(), loseSlave, g.duration())) },
	func(g *generator) { g.add(g.start(), sicken(g.IntN(slaves), g.duration())) },
	func(g *generator) { g.add(g.start(), loseZone(g.IntN(zones), g.duration())) },
	func(g *generator) { g.add(g.start(), loseDatabase(g.target(), g.duration())) },
	func(g *generator) { g.add(g.start(), failOverMaster) },
	func(g *generator) { g.add(g.start(), failOverMarathon(pick(g, time.Second, 20*time.Second))) },
}

func generate(seed uint64) world {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0)), world: world{seed: seed}}
	api, web, cache := g.app("api"), g.app("web"), g.app("cache")
	web.dependsOn = api.name
	cache.pod = true
	cache.check = slaveCheck
	g.apps = []appSpec{api, web, cache}
	g.victim = pick(g, g.apps...).name

	if seed%zoneWorldEvery == 0 {
		g.addZoneTrouble(seed / zoneWorldEvery)
	} else {
		g.addIncidents()
	}
	slices.SortStableFunc(g.steps, func(a, b step) int { return cmp.Compare(a.at, b.at) })
	return g.world
}

func (g *generator) addIncidents() {
	count := pick(g, 2, 3)
	if g.IntN(4) > 0 {
		g.addRelease()
		count--
	}
	for _, i := range g.Perm(len(incidents))[:count] {
		incidents[i](g)
	}
}

func (g *generator) app(name string) appSpec {
	return appSpec{
		name:            name,
		instances:       1 + g.IntN(4),
		constraint:      pick(g, constraint{}, constraint{}, onePerHost, twoPerHost, anyZones, allZones),
		minimumCapacity: pick(g, 1, 1, 0.75, 0.5),
		overCapacity:    pick(g, 1, 1, 0.5, 0),
		check:           pick(g, marathonCheck, marathonCheck, slaveCheck, slaveCheck, readinessCheck),
		intervalSeconds: pick(g, 5, 10, 30),
		warmup:          pick(g, time.Second, 10*time.Second),
	}
}

func (g *generator) add(at time.Duration, do action) { g.steps = append(g.steps, step{at, do}) }

func (g *generator) target() string { return pick(g, g.victim, g.victim, pick(g, g.apps...).name) }

// start draws when an incident begins. Many begin before Meros has dealt with another.
func (g *generator) start() time.Duration {
	return time.Duration(g.IntN(pick(g, 5, 40, 180))) * time.Second
}

func (g *generator) duration() time.Duration {
	return pick(g, 10*time.Second, 40*time.Second, 3*time.Minute, 15*time.Minute, forever)
}

// addRelease adds a good release, or a bad one and its remedy.
func (g *generator) addRelease() {
	at, flaw := g.start(), pick(g, crashes, hangs)
	changes := releases{}
	for _, a := range g.apps {
		if g.IntN(2) == 0 {
			changes[a.name] = works
		}
	}

	switch g.IntN(6) {
	case 0:
		changes[g.victim] = works
		g.add(at, deploy(changes))
	case 1:
		g.autoRollback = true
		g.add(at, deployWithRollback(g.victim, flaw))
	default:
		changes[g.victim] = flaw
		g.add(at, deploy(changes))
		if d := g.duration(); d != forever {
			g.add(at+d, pick(g, deploy(releases{g.victim: works}), rollBack(g.victim)))
		}
	}
}

// addScaling scales an app, at times by way of 0.
func (g *generator) addScaling() {
	at, name := g.start(), g.target()
	if g.IntN(3) == 0 && !g.autoRollback { // stopping an app completes its upgrade, so none is rolled back
		g.add(at, scale(name, 0))
		at += 15 * time.Second
	}
	g.add(at, scale(name, 1+g.IntN(slaves)))
}
