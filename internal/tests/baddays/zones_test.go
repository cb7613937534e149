package baddays

import (
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
)

const (
	// zoneWorldEvery divides the seeds of the worlds that are about zones.
	zoneWorldEvery = 5
	// unevenListedWithin is the documented 10 minutes, and two of Marathon's reviews.
	unevenListedWithin = 12 * time.Minute
)

// zoneTroubles each change a world whose apps are all spread over zones.
var zoneTroubles = []func(g *generator, zone int){
	(*generator).makeZonesUneven,
	(*generator).addFullZone,
	(*generator).addFlappingZone,
	(*generator).startZonesInTurn,
}

// addZoneTrouble adds a good release, a drain or a failover, and the n-th kind of trouble.
func (g *generator) addZoneTrouble(n uint64) {
	for i := range g.apps {
		g.apps[i].constraint = pick(g, anyZones, allZones)
		g.apps[i].instances = 2 + g.IntN(5)
	}
	g.add(g.start(), deploy(releases{g.victim: works, g.target(): works}))
	g.add(g.start(), pick(g, onHostOf(g.target(), drain, g.duration()), failOverMaster, failOverMarathon(time.Second)))
	zoneTroubles[n%uint64(len(zoneTroubles))](g, g.IntN(zones))
}

// makeZonesUneven gives one zone the emptiest slaves, which attract instances.
func (g *generator) makeZonesUneven(zone int) {
	g.cpus[zone] = 32
	g.cpus[(zone+1)%zones] = 8
}

func (g *generator) addFullZone(zone int) {
	g.cpus[zone] = 0.5
	g.add(0, fillZone(zone))
	if g.IntN(2) == 0 {
		g.add(5*time.Minute, freeZone) // after the release has begun
	}
}

func (g *generator) addFlappingZone(zone int) {
	at := g.start()
	for range 3 {
		down := pick(g, 10*time.Second, 40*time.Second, 2*time.Minute)
		g.add(at, loseZone(zone, down))
		at += down + pick(g, 10*time.Second, 40*time.Second)
	}
}

func (g *generator) startZonesInTurn(first int) {
	gap := pick(g, 20*time.Second, 2*time.Minute)
	g.before = []action{
		loseZone((first+1)%zones, slaveTimeout+gap),
		loseZone((first+2)%zones, slaveTimeout+2*gap),
		func(r *run) { r.advance(slaveTimeout) }, // or instances would be launched there, and lost
	}
}

// fillZone has another team ask for all cpus of a small zone.
func fillZone(zone int) action {
	return func(r *run) {
		r.awaitLeaders()
		r.zoneFull = r.beginFault(forever, "z%d is full", zone)
		r.meros(fmt.Sprintf(`{"id": "/filler", "cmd": %q, "cpus": 0.1, "mem": 32, "instances": 10,
			"constraints": [["zone", "IS", "z%d"]]}`, sidecarCommand, zone), "apply", "-")
	}
}

func freeZone(r *run) {
	r.awaitLeaders()
	r.zoneFull.to = r.now()
	r.meros("", "apps", "scale", "--force", "/filler", "0")
}

// zonesWith reports for each zone whether it has a matching slave.
func (r *run) zonesWith(matches func(host) bool) (has [zones]bool, count int) {
	for i, h := range r.hosts {
		if matches(h) && !has[i%zones] {
			has[i%zones] = true
			count++
		}
	}
	return has, count
}

func (r *run) takesWork(h host) bool { return !h.lost.covers(r.now()) && !h.drained.covers(r.now()) }

func (r *run) isSound(h host) bool { return r.takesWork(h) && !h.sick.covers(r.now()) }

// hasItsZones reports whether GROUP_BY:3 can be met. It does without one zone that takes no work, but
// not without one that is sick or full.
func (r *run) hasItsZones() bool {
	_, working := r.zonesWith(r.takesWork)
	_, sound := r.zonesWith(r.isSound)
	return working >= zones-1 && sound == working && !r.zoneFull.covers(r.now())
}

func (a *app) spread() (counts [zones]int) {
	for _, p := range a.processes {
		if !p.ended {
			counts[p.Slave%zones]++
		}
	}
	return counts
}

// uneven reports whether an app has two more instances in one zone than in another that takes work.
func (r *run) uneven(a *app) bool {
	if a.constraint.field != "zone" {
		return false
	}
	counts := a.spread()
	working, _ := r.zonesWith(r.takesWork)
	for zone, n := range counts {
		if working[zone] && n+2 <= slices.Max(counts[:]) {
			return true
		}
	}
	return false
}

func (r *run) listedAsUneven(a *app) bool {
	view := r.cluster.Leading()
	return view != nil && slices.ContainsFunc(view.Problems(), func(p mastercore.Problem) bool {
		return p.Subject == a.id() && p.Code == "service-uneven"
	})
}

// checkZones judges a world that has settled, and then follows the advice of service-uneven.
func (r *run) checkZones() {
	if r.broken != "" {
		return
	}
	for _, a := range r.apps {
		if !r.uneven(a) && r.listedAsUneven(a) {
			r.fail("uneven", "%s is listed as uneven with %v", a.name, a.spread())
		}
		if r.uneven(a) && !r.incomplete(a) && !r.excused(r.whyUneven(a)) {
			r.fail("spread", "%s has %v instances in the zones", a.name, a.spread())
		}
	}

	for _, a := range r.apps {
		if r.uneven(a) && !slices.ContainsFunc(r.apps, r.incomplete) {
			r.checkUnevenIsListed(a)
			r.checkRestartSpreads(a)
		}
	}
}

func (r *run) checkUnevenIsListed(a *app) {
	latest := a.processes[len(a.processes)-1]
	r.watchUntil(func() bool {
		return r.listedAsUneven(a) || min(r.since(r.changedAt), r.since(latest.Began)) > unevenListedWithin
	})
	if !r.listedAsUneven(a) {
		r.fail("uneven", "no problem says that %s has %v instances in the zones", a.name, a.spread())
	}
}

func (r *run) checkRestartSpreads(a *app) {
	hasSickSlave := slices.ContainsFunc(r.hosts[:], func(h host) bool { return h.sick.covers(r.now()) })
	if r.broken != "" || a.pod || hasSickSlave || r.zoneFull.covers(r.now()) {
		return
	}

	r.changedAt = r.now()
	r.meros("", "apps", "restart", a.id())
	r.watchUntil(func() bool {
		restarted := a.count(func(p *process) bool { return !p.ended && p.Began.Before(r.changedAt) }) == 0
		return restarted && !r.incomplete(a) || r.since(r.changedAt) > completeWithin
	})
	r.advance(inFlight)
	if r.uneven(a) || r.listedAsUneven(a) {
		r.fail("spread", "after a restart, %s has %v instances in the zones, or is still listed", a.name, a.spread())
	}
}

func (r *run) whyUneven(a *app) string {
	// A new app with GROUP_BY:3 waits for its zones, so only later losses count for it.
	lost := func(h host) bool {
		return h.lost.from.After(r.began) || a.constraint == anyZones && !h.lost.from.IsZero()
	}
	switch {
	case !r.zoneFull.from.IsZero():
		return "a zone was full"
	case slices.ContainsFunc(r.hosts[:], lost):
		return "GROUP_BY counts unreachable instances, and does without a lost zone"
	case slices.ContainsFunc(r.hosts[:], func(h host) bool { return !h.sick.from.IsZero() }):
		return "a replacement avoids a sick slave"
	case a.count(func(p *process) bool { return p.release.behaviour != works }) > 0:
		return "GROUP_BY counts the instances of a bad release"
	}
	return ""
}
