package planner

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer/resource"
)

func TestRoom_TakesLinearWorkForPlansThatShareStarts(t *testing.T) {
	const plans = maxPlans / 2
	p := New(Config{})
	p.now = time.Second
	s := &slave{total: amounts{cpus: 1000}}
	for i := range plans {
		pl := &plan{start: time.Duration(1+i%2) * time.Hour, span: never}
		s.bookings = append(s.bookings, booking{plan: pl, amounts: amounts{cpus: 1}})
	}

	room := p.room(s, &timeline{}, s.total, p.now, never, nil)

	require.Equal(t, amounts{cpus: 1000 - plans}, room)
	require.Less(t, p.work.used, 4*plans)
}

// oneTask is a cluster with a single task and no offers.
type oneTask struct {
	Cluster
	task Task
}

func (c oneTask) Tasks(_ TaskSet, _ uint32, out []Task) []Task { return append(out, c.task) }
func (c oneTask) Offers(uint32, func(Offer) bool)              {}

// A task stays past its limit while its files wait for the store. If it offset the booking of a
// preemption, other work could take the room that the victims free.
func TestTimeline_DoesNotCountOnATaskThatIsLongPastItsLimit(t *testing.T) {
	const end = time.Hour
	for now, releases := range map[moment]int{end - time.Second: 1, end + time.Second: 1, end + slip: 0} {
		p := New(Config{Cluster: oneTask{task: Task{Role: "a", End: end, Resources: resource.Must("cpus:2")}}})
		p.now = now
		p.slaves.ensure(1).bookings = []booking{{plan: &plan{kind: planPreempt, start: now + 3*time.Second}}}

		require.Len(t, p.timeline(1, outlook{}).by(now), releases, "at %v", now)
	}
}
