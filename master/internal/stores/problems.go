package stores

import (
	"cmp"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer"
)

// How full a store is, in percent, when it becomes a problem and when that is critical. New work
// is refused from 93.75 on, and a commit that does not fit is refused whole.
const storeWarning, storeCritical = 80, 92

// storeWatch is what the list of problems needs to know of stores besides their sizes.
type storeWatch struct {
	mu    sync.Mutex
	caps  map[offer.FrameworkID]int64 // the policy's limit at the last commit; zero for none
	since map[string]time.Time        // by subject
}

// RecordCap notes the policy's limit on a store, or zero for none.
func (l *Limiter) RecordCap(id offer.FrameworkID, limit int64) {
	w := &l.watch
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.caps[id] == limit {
		return
	}
	if w.caps == nil {
		w.caps = map[offer.FrameworkID]int64{}
	}
	w.caps[id] = limit
	v := l.registry()
	maps.DeleteFunc(w.caps, func(id offer.FrameworkID, _ int64) bool {
		_, exists := v.Framework(id)
		return !exists
	})
}

// NearlyFull lists the stores that are nearly full, and all stores together if they are.
func (l *Limiter) NearlyFull() (list []mastercore.Problem) {
	w, v := &l.watch, l.registry()
	w.mu.Lock()
	defer w.mu.Unlock()
	since := map[string]time.Time{}
	check := func(p offer.Problem, what string, used, limit int64) {
		percent := 100 * used / limit
		if percent < storeWarning {
			return
		}
		if percent >= storeCritical {
			p.Severity = offer.SeverityCritical
		}
		p.Since = cmp.Or(w.since[p.Subject], time.Now())
		p.Message = fmt.Sprintf("uses %.1f of the %.1f MiB that %s may take", float64(used)/(1<<20), float64(limit)/(1<<20), what)
		since[p.Subject], list = p.Since, append(list, mastercore.Problem{Problem: p})
	}
	limits, all := l.Current(), int64(0)
	each := limits.each
	for r := range v.Frameworks() {
		id := r.Framework.ID
		_, used := v.StoreSize(id)
		all += used
		check(offer.Problem{Code: "store-full", Kind: "framework", Subject: string(id),
			Advice: "A full store refuses new work. Delete apps, or cancel jobs and forget them: ended jobs keep their room up to " +
				"launcher.Config.KeepBytes. Or raise --store-limit (master.Config.MaxStore)."},
			"its store", used, min(each, cmp.Or(w.caps[id], each)))
	}
	check(offer.Problem{Code: "stores-full", Kind: "cluster", Advice: "Tear down frameworks that are not needed, or raise --stores-limit (master.Config.MaxStores)."},
		"all frameworks' stores", all, limits.all)
	w.since = since
	return list
}
