// Package metering samples what a slave's containers use: periodically for the slave's totals and
// metrics, and on demand for the leader's queries. Package internal/api/top is the leader's side.
package metering

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer/resource"
)

const (
	// The interval between rounds grows with the number of containers, which bounds their cost.
	minInterval, maxInterval = 5 * time.Second, 30 * time.Second
	intervalPerContainer     = 30 * time.Millisecond
	// firstWindow separates a container's first two samples. It is a whole number of quota periods.
	firstWindow = 500 * time.Millisecond
	// maxQueries is more than a leader leaves unanswered on one connection.
	maxQueries = 256
)

// These complete "the slave ...".
const (
	noMeter = "cannot measure CPU and memory use, which needs Linux with writable cgroups, usually as root"
	tooBusy = "is too busy to measure tasks"
)

// A Meter reads a container's counters. Previous is its last result, or zero to ask for a full read.
type Meter func(container string, previous isolation.Usage) (isolation.Usage, error)

// A Sampler is safe for concurrent use. Only Run ever waits.
type Sampler struct {
	queries chan query

	// Only Run uses these fields.
	meter  Meter
	view   func(context.Context) *slavecore.View
	series map[string]*series // by container ID

	mu              sync.Mutex
	volumes         map[volumeKey]uint64 // bytes
	roles, services []message.NamedUse
	unsent          *message.UseReport
}

type query struct {
	*message.UseQuery
	reply func(*message.UseAnswer)
}

// New returns a Sampler that does nothing until Run.
func New() *Sampler {
	return &Sampler{queries: make(chan query, maxQueries), series: map[string]*series{}, volumes: map[volumeKey]uint64{}}
}

// Run samples and answers queries until ctx ends. The meter is nil if nothing can be measured, and
// view returns nil if the slave's core does not answer.
func (s *Sampler) Run(ctx context.Context, meter Meter, view func(context.Context) *slavecore.View) {
	s.meter, s.view = meter, view
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
			s.sampleAll(ctx)
			interval := time.Duration(len(s.series)) * intervalPerContainer
			timer.Reset(min(max(interval, minInterval), maxInterval))
		case first := <-s.queries:
			batch := []query{first}
			for range len(s.queries) {
				batch = append(batch, <-s.queries)
			}
			s.answer(ctx, batch)
		}
	}
}

// Ask queues a query. Reply is called once, and must not block.
func (s *Sampler) Ask(q *message.UseQuery, reply func(*message.UseAnswer)) {
	select {
	case s.queries <- query{q, reply}:
	default:
		reply(&message.UseAnswer{Seq: q.Seq, Error: tooBusy})
	}
}

// RecordVolume takes a measurement of the disk isolator.
func (s *Sampler) RecordVolume(volume resource.Resource, bytes uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.volumes[keyOf(&volume)] = bytes
}

// TakeReport returns the totals of the last round once, and nil until the next.
func (s *Sampler) TakeReport() *message.UseReport {
	s.mu.Lock()
	defer s.mu.Unlock()
	report := s.unsent
	s.unsent = nil
	return report
}

// Totals returns the last round's sums. The caller must not change them.
func (s *Sampler) Totals() (roles, services []message.NamedUse) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.roles, s.services
}

// list returns the running containers, or why it cannot, and forgets those that have ended.
func (s *Sampler) list(ctx context.Context) (containers []container, failure string) {
	if s.meter == nil {
		return nil, noMeter
	}
	v := s.view(ctx)
	if v == nil {
		return nil, tooBusy
	}
	containers = containersOf(v, s.volumeUse(v))
	live := make(map[string]*series, len(containers))
	for i := range containers {
		c := &containers[i]
		c.series = s.series[c.id]
		if c.series == nil {
			c.series = new(series)
		}
		live[c.id] = c.series
	}
	s.series = live
	return containers, ""
}

// volumeUse returns the measured volumes, and forgets those that were destroyed.
func (s *Sampler) volumeUse(v *slavecore.View) volumeSet {
	s.mu.Lock()
	defer s.mu.Unlock()
	measured := volumeSet{}
	for _, volume := range v.Slave.Resources.Volumes() {
		if bytes, ok := s.volumes[keyOf(&volume)]; ok {
			measured[keyOf(&volume)] = message.Use{Volumes: bytes, VolumeSize: message.BytesOf(volume.Scalar)}
		}
	}
	maps.DeleteFunc(s.volumes, func(key volumeKey, _ uint64) bool {
		_, exists := measured[key]
		return !exists
	})
	return measured
}

// sample updates the containers' series. A rate needs two samples, so new ones are read twice.
func (s *Sampler) sample(ctx context.Context, containers []container) {
	var fresh []container
	for _, c := range containers {
		c.series.update(s.meter, c.id)
		if c.series.samples == 1 {
			fresh = append(fresh, c)
		}
	}
	if len(fresh) == 0 {
		return
	}
	select {
	case <-ctx.Done():
	case <-time.After(firstWindow):
		for _, c := range fresh {
			c.series.update(s.meter, c.id)
		}
	}
}

func (s *Sampler) sampleAll(ctx context.Context) {
	containers, failure := s.list(ctx)
	s.sample(ctx, containers)
	roles := sumBy(containers, func(c *container) string { return c.role })
	services := sumBy(containers, func(c *container) string { return c.service })
	report := &message.UseReport{Roles: roles, Throttled: throttledServices(containers), Error: failure}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.roles, s.services = roles, services
	s.unsent = report
}

// answer samples only the containers that the queries name.
func (s *Sampler) answer(ctx context.Context, batch []query) {
	found := map[message.ContainerRef]message.ContainerUse{}
	for _, q := range batch {
		for _, ref := range q.Containers {
			found[ref] = message.ContainerUse{}
		}
	}
	all, failure := s.list(ctx)
	var named []container
	for _, c := range all {
		if _, ok := found[c.ref]; ok {
			named = append(named, c)
		}
	}
	s.sample(ctx, named)
	for _, c := range named {
		found[c.ref] = c.use()
	}
	for _, q := range batch {
		answer := &message.UseAnswer{Seq: q.Seq, Error: failure}
		if failure == "" {
			for _, ref := range q.Containers {
				answer.Containers = append(answer.Containers, found[ref])
			}
		}
		q.reply(answer)
	}
}
