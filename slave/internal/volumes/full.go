package volumes

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

const (
	fullVolumePercent = 85
	maxFullVolumes    = 3 // that the problem names
)

// fullVolumes reports the volumes that the disk isolator has found nearly full. A finding outlasts its
// task by message.ProblemEventTime, so that it still shows while the task is killed again and again.
type fullVolumes struct {
	mu     sync.Mutex
	byDir  map[string]fullVolume
	report func(offer.Problem) // without a message, it clears the problem
}

type fullVolume struct {
	id       string
	size     resource.Scalar
	percent  int
	measured time.Time
}

// Measured records how many bytes the volume in dir holds.
func (s *Set) Measured(dir string, volume resource.Resource, bytes uint64) {
	s.full.note(time.Now(), dir, volume, bytes)
}

func (f *fullVolumes) note(now time.Time, dir string, volume resource.Resource, bytes uint64) {
	percent := int(100 * float64(bytes) / (volume.Scalar.Float() * (1 << 20)))
	if percent < fullVolumePercent {
		f.forget(now, dir)
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.byDir == nil {
		f.byDir = map[string]fullVolume{}
	}
	f.byDir[dir] = fullVolume{volume.Volume.ID, volume.Scalar, percent, now}
	f.publish(now)
}

// forget drops the finding about a volume, if there is one.
func (f *fullVolumes) forget(now time.Time, dir string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if _, known := f.byDir[dir]; known {
		delete(f.byDir, dir)
		f.publish(now)
	}
}

func (f *fullVolumes) publish(now time.Time) {
	maps.DeleteFunc(f.byDir, func(_ string, v fullVolume) bool { return now.Sub(v.measured) > message.ProblemEventTime })
	all := slices.SortedFunc(maps.Values(f.byDir), func(a, b fullVolume) int {
		return cmp.Or(b.percent-a.percent, cmp.Compare(a.id, b.id))
	})
	var named []string
	for _, v := range all[:min(len(all), maxFullVolumes)] {
		name := v.id
		if app := frameworknames.AppOfVolume(v.id); app != "" {
			name += " of " + app
		}
		named = append(named, fmt.Sprintf("%s holds %d %% of its %v MiB", name, v.percent, v.size))
	}
	p := offer.Problem{Code: "volume-nearly-full", Severity: offer.SeverityWarning,
		Advice: "Delete data or raise the volume's size: a task that exceeds it is killed. meros volumes shows the use."}
	if len(all) == 1 {
		p.Message = "has a nearly full volume: " + named[0]
	} else if len(all) > 1 {
		p.Message = fmt.Sprintf("has %d nearly full volumes: %s", len(all), strings.Join(named, "; "))
	}
	f.report(p)
}
