package metering

import (
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/isolation"
)

const (
	// minWindow is how long a sample is reused, however many queries ask for it.
	minWindow = time.Second
	// fullReadEvery catches changes in the memory of a container that never runs, as by swapping.
	fullReadEvery = 5 * time.Minute

	// A service is reported once every bucket for throttledFor had throttledShare. One ratio over the
	// whole time would not do: the kernel counts no periods while a container is idle, so a burst at
	// its start would be enough.
	bucketLength   = time.Minute
	throttledFor   = 5 * time.Minute
	throttledShare = 0.25
)

// A series is what is remembered of one container's samples.
type series struct {
	samples  int
	last     isolation.Usage
	fullRead time.Time
	cpus     float64 // between the last two samples

	bucket, previousBucket periodCount   // at their starts
	throttled              time.Duration // the length of the unbroken run of throttled buckets
}

type periodCount struct {
	at             time.Time
	all, throttled uint64
}

func (s *series) update(meter Meter, container string) {
	now := time.Now()
	if s.samples > 1 && now.Sub(s.last.At) < minWindow {
		return
	}
	previous := s.last
	if now.Sub(s.fullRead) >= fullReadEvery {
		previous = isolation.Usage{}
		s.fullRead = now
	}
	u, err := meter(container, previous)
	if err != nil || u == (isolation.Usage{}) { // it is starting, or has ended
		*s = series{}
		return
	}
	if u.At.IsZero() {
		u.At = now
	}
	s.add(u)
}

func (s *series) add(u isolation.Usage) {
	count := periodCount{u.At, u.CPUPeriods, u.CPUThrottledPeriods}
	if s.samples == 0 {
		s.bucket, s.previousBucket = count, count
	} else if window := u.At.Sub(s.last.At); window > 0 {
		used := u.CPUUser + u.CPUSystem - s.last.CPUUser - s.last.CPUSystem
		s.cpus = max(used, 0) / window.Seconds()
	}
	s.samples++
	s.last = u
	length := u.At.Sub(s.bucket.at)
	if length < bucketLength {
		return
	}
	if periods := s.periodsSince(s.bucket); periods.Throttled() >= throttledShare {
		s.throttled += length
	} else {
		s.throttled = 0
	}
	s.previousBucket, s.bucket = s.bucket, count
}

func (s *series) periodsSince(start periodCount) message.Use {
	return message.Use{Periods: excess(s.last.CPUPeriods, start.all), ThrottledPeriods: excess(s.last.CPUThrottledPeriods, start.throttled)}
}

// use returns the measured part of a container's use.
func (s *series) use() message.Use {
	u := s.periodsSince(s.previousBucket)
	u.MicroCPUs = uint64(s.cpus*1e6 + 0.5)
	// The kernel's counters are not read at one moment, so the difference may be too small.
	u.Memory = max(excess(s.last.MemoryBytes, s.last.CacheBytes), s.last.RSS)
	return u
}

// excess returns a-b, or zero if b is larger.
func excess(a, b uint64) uint64 { return a - min(a, b) }
