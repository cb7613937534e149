package cgrouptree

import "sync"

// rssPeaks has each container's highest sampled RSS. The kernel keeps only a peak with page cache.
type rssPeaks struct {
	mu    sync.Mutex
	bytes map[string]uint64 // by the group's name
}

func (p *rssPeaks) track(g group) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.bytes == nil {
		p.bytes = map[string]uint64{}
	}
	p.bytes[g.name] = 0
}

// observe ignores a sample that has raced with the container's removal.
func (p *rssPeaks) observe(g group, rss uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if peak, tracked := p.bytes[g.name]; tracked {
		p.bytes[g.name] = max(peak, rss)
	}
}

func (p *rssPeaks) forget(g group) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.bytes, g.name)
}

// PeakRSS returns the highest RSS, in bytes, that this Isolator's Usage and Resample have seen of a
// container. It is zero without a sample, and after Cleanup.
func (i *Isolator) PeakRSS(container string) uint64 {
	g := i.group(container)
	i.rssPeaks.mu.Lock()
	defer i.rssPeaks.mu.Unlock()
	return i.rssPeaks.bytes[g.name]
}
