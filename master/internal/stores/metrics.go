package stores

import "github.com/meros-project/meros/internal/api/metrics"

// Figures says how full the memory and the stores are. Only the leader knows the stores' limits.
func (l *Limiter) Figures(leading bool) (list []metrics.Figure) {
	add := func(name, help string, bytes int64) {
		list = append(list, metrics.Figure{Name: "meros_master_" + name, Help: help, Value: float64(bytes)})
	}
	live, threshold := l.budget.Heap()
	add("heap_bytes", "Live heap of this process at its last garbage collection.", live)
	add("heap_limit_bytes", "Live heap at which large stores refuse new work; 0 without a memory budget.", threshold)
	if leading {
		use, limits := l.use(), l.Current()
		add("store_bytes", "Size of the largest framework's store.", use.Largest)
		add("store_limit_bytes", "Limit of one framework's store.", limits.each)
		add("stores_bytes", "Size of all frameworks' stores.", use.Bytes)
		add("stores_limit_bytes", "Limit of all frameworks' stores.", limits.all)
	}
	return list
}
