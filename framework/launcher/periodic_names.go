package launcher

import (
	"fmt"
	"reflect"
	"sync"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/plain"
)

// unnamedPeriodics has the periodic jobs that this Launcher has set without a Name, by their default
// names. It is not stored, so that the next deploy may change a schedule.
type unnamedPeriodics struct {
	mu     sync.Mutex
	byName map[string]*job.Periodic
}

// claim reserves p's name for p, and reports whether it was free.
func (u *unnamedPeriodics) claim(p *job.Periodic) (wasFree bool, err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	first := u.byName[p.Name]
	if first != nil && !reflect.DeepEqual(first, p) {
		return false, fmt.Errorf("launcher: periodic %q: %w: this launcher has stored another schedule without a Name; "+
			"give each a Name of its own, or use the Name %[1]q to replace the first", p.Name, ErrIDReused)
	}

	if u.byName == nil {
		u.byName = map[string]*job.Periodic{}
	}
	u.byName[p.Name] = plain.Clone(p)
	return first == nil, nil
}

func (u *unnamedPeriodics) release(name string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.byName, name)
}
