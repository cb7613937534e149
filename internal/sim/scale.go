package sim

import (
	"time"

	"github.com/meros-project/meros/internal/core/message"
)

// What Config.Scale changes. Chances and manners were chosen for a cluster of baseSlaves. Unchanged, with fifty times as many slaves, a leader
// dies before all have registered, a scheduler's connection breaks before one reconciliation is through, and each new task brings an offer of
// every slave: a storm, which finds other things than a large cluster at work does.

// baseSlaves is the size of a cluster of scale 1.
const baseSlaves = 20

// thinned is the chance of a fault at one effect, message or commit of a leader or a scheduler, which have more of them the larger the cluster is,
// so that it strikes about as often in an hour at any scale. A slave does as much in any cluster, and keeps its chances.
func (w *World) thinned(p float64) float64 { return p / float64(w.cfg.Scale) }

// thrifty reports whether programs spare their master, as those of large clusters have to: they decline all that one message offers in one call,
// suppress offers whenever they have no work, and revive them once in reviveEvery at most.
func (w *World) thrifty() bool { return w.cfg.Scale > 1 }

const reviveEvery = 30 * time.Second

// revive asks for offers again. Work that comes while a thrifty program rests from that waits for the end of its rest.
func (p *program) revive(f *framework) {
	if p.resting {
		return
	}
	if p.resting = f.w.thrifty(); p.resting {
		f.w.after(reviveEvery, func() {
			p.resting = false
			p.wake(f)
		})
	}
	p.suppressed = false
	f.call(&message.Revive{})
}
