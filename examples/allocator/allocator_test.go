package allocator

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/allocator/allocatortest"
	"github.com/meros-project/meros/offer/resource"
)

func TestConformance(t *testing.T) { allocatortest.Run(t, New) }

// greedy is a scheduler that turns every offer into a task.
type greedy struct{ launched int }

func (*greedy) Subscribed(context.Context, *framework.Session) error { return nil }

func (*greedy) Status(context.Context, *framework.Session, offer.Status) error { return nil }

func (g *greedy) Offers(_ context.Context, s *framework.Session, offers []offer.Offer) error {
	for _, o := range offers {
		g.launched++
		task := offer.Task{ID: offer.TaskID(fmt.Sprint("task-", g.launched)), Resources: o.Resources, Command: &offer.Command{Shell: true, Value: "work"}}
		if err := s.Launch(o, task); err != nil {
			return err
		}
	}
	return nil
}

// Three frameworks compete for twelve slaves in a simulated cluster. Their tasks are short, so the
// slaves are allocated again and again.
func TestProductionComesFirst(t *testing.T) {
	running := func(newAllocator func(allocator.Config) allocator.Allocator) (tasks []int) {
		c := frameworktest.New(t, frameworktest.Config{
			NewAllocator: newAllocator, Slaves: 12, Resources: resource.Must("cpus:1;mem:100"),
			Runs: func(r *rand.Rand, _ *offer.Task) (time.Duration, offer.Exit) {
				return time.Duration(20+r.IntN(20)) * time.Second, offer.Exit{}
			},
		})
		var started []*frameworktest.Framework
		for _, role := range []string{"batch", "prod-api", "prod-web"} {
			started = append(started, c.Start(framework.Config{Name: role, Roles: []string{role}}, &greedy{}))
		}
		c.Run(2 * time.Minute)
		for _, f := range started {
			alive := slices.DeleteFunc(f.Processes(), func(p frameworktest.Process) bool { return !p.Ended.IsZero() })
			tasks = append(tasks, len(alive))
		}
		return tasks
	}
	require.InDeltaSlice(t, []int{4, 4, 4}, running(nil), 1, "by default all roles get equal shares")
	got := running(New)
	require.Zero(t, got[0], "batch gets nothing while production wants more")
	require.InDeltaSlice(t, []int{6, 6}, got[1:], 1)
}
