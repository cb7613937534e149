package metrics

import "sync"

// Notes counts what a core notes, by event: a short fixed phrase, of which there are some dozen. It is safe for concurrent use; the zero value is empty.
type Notes struct {
	mu sync.Mutex
	by map[string]uint64
}

// Add counts one more.
func (n *Notes) Add(event string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.by == nil {
		n.by = map[string]uint64{}
	}
	n.by[event]++
}

// Figures lists them. Whose is "master" or "slave"; mesos has the names that Mesos gives to some.
func (n *Notes) Figures(whose string, mesos map[string]string) []Figure {
	n.mu.Lock()
	defer n.mu.Unlock()
	var out []Figure
	for event, times := range n.by {
		out = append(out, Figure{Name: "meros_" + whose + "_notes", Total: true, Help: "Lines of the log with what the core has noted, by the words that they begin with.",
			Label: "event", Of: event, Value: float64(times)})
	}
	for event, name := range mesos {
		out = append(out, Figure{Mesos: name, Value: float64(n.by[event])})
	}
	return out
}
