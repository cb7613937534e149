package sim

import (
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// roomLasts is the minute for which a service keeps its room, by a clock that drifts by a tenth.
const roomLasts = 66 * time.Second

// A serviceRoom is what the leader may keep from demands after a service's task has ended (D2).
type serviceRoom struct {
	slave offer.SlaveID
	cpus  resource.Scalar
	until int64
}

func serviceCPUs(t *offer.Task) resource.Scalar {
	if !t.Endless || t.MaxCompletion != 0 {
		return 0
	}
	return t.Resources.CPUs()
}

func (x *demandWatch) taskEnded(l *link, m *message.StatusUpdate) {
	w := x.r.m.w
	p := w.history.placements[taskKey{m.Framework, m.Status.TaskID}]
	if s, is := l.client.(*slave); is && p != nil && p.service > 0 {
		x.rooms = append(x.rooms, serviceRoom{s.sid, p.service, w.ns + int64(roomLasts)})
		p.service = 0
	}
}

func (x *demandWatch) subtractServiceRooms(free map[offer.SlaveID]resource.Scalar) {
	x.rooms = slices.DeleteFunc(x.rooms, func(r serviceRoom) bool { return r.until <= x.r.m.w.ns })
	for _, r := range x.rooms {
		free[r.slave] -= r.cpus
	}
}
