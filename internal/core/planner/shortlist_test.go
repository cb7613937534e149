package planner

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/offer"
)

// numberedHosts is a cluster of so many slaves, whose host names are their numbers.
type numberedHosts struct {
	Cluster
	size uint32
}

func (c numberedHosts) Slave(n uint32) Slave {
	return Slave{Slave: &offer.Slave{Hostname: fmt.Sprint(n)}, Presence: Open}
}

func (c numberedHosts) Slaves(yield func(uint32) bool) {
	for n := range c.size {
		if !yield(n + 1) {
			return
		}
	}
}

// fullPlanner has slaves of 4 cpus, with nothing free.
func fullPlanner(slaves uint32) *Planner {
	p := New(Config{Cluster: numberedHosts{size: slaves}})
	for n := range p.cluster.Slaves {
		*p.slaves.ensure(n) = slave{presence: Open, total: amountsOf(cpusOf(4))}
	}
	return p
}

func demandOnHost(host int, size int64) *demand {
	on := []offer.Constraint{{Of: offer.OfHostname, Op: offer.Equals, Value: fmt.Sprint(host)}}
	d := &demand{}
	d.units, _ = compileUnits(&offer.Demand{Units: []offer.Unit{{Resources: cpusOf(size), Count: 1, Constraints: on}}}, "")
	return d
}

func TestShortlist_ServesAllSizesUntilTheClusterIsReshaped(t *testing.T) {
	p := fullPlanner(2)
	small, large, gang := demandOnHost(1, 1), demandOnHost(1, 2), demandOnHost(1, 1)
	gang.gang = true
	gang.waiting = 2
	p.addShortlist(small, maxWork)
	assert.True(t, p.shortlistIsFull(small, nil))

	p.slaves.at(1).free = amountsOf(cpusOf(1))
	p.slaves.at(2).free = amountsOf(cpusOf(4))
	p.invalidate(freeChanged)
	assert.False(t, p.shortlistIsFull(small, nil))
	assert.True(t, p.shortlistIsFull(large, nil))
	assert.True(t, p.shortlistIsFull(gang, nil))

	p.invalidate(clusterReshaped)
	assert.False(t, p.shortlistIsFull(large, nil))
}

func TestShortlist_IsReplacedOnlyWhenItExpires(t *testing.T) {
	p := fullPlanner(2 * maxMatches)
	for host := 1; host <= 2*maxMatches; host++ {
		p.addShortlist(demandOnHost(host, 1), maxWork)
	}
	for host := 1; host <= 2*maxMatches; host++ {
		assert.Equal(t, host <= maxMatches, p.shortlistIsFull(demandOnHost(host, 1), nil), "host %d", host)
	}

	p.now += matchLife
	last := demandOnHost(2*maxMatches, 1)
	p.addShortlist(last, maxWork)
	assert.True(t, p.shortlistIsFull(last, nil))
}

func TestSparing_IsBounded(t *testing.T) {
	p := fullPlanner(2 * sparingLook)
	d := demandOf("a", 1)
	d.service = true

	left, spared := p.newSparing(d, &d.units[0]), 0
	for n := range p.cluster.Slaves {
		spared += count(p.spare(&left, &d.units[0], n))
	}
	assert.Equal(t, maxSpared, spared)
}
