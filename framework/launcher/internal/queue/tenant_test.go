package queue

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func (w *world) submitTask(t core.Task) (err error) {
	w.request(Action{}, []Spec{{Task: &t}}, func(_ Answer, failure error) { err = failure })
	w.settle()
	return err
}

func warm(id string) core.Task {
	t := function(id, "f", "")
	t.Task.Function, t.Task.Data = "", warmcall.Join("f", nil)
	t.Task.Executor = &offer.Executor{ID: "worker", Function: warmcall.Worker}
	return t
}

// reportGrandchild submits a call with the secret "own", whose child reports t after a takeover.
func reportGrandchild(t *testing.T, headers map[string]string, grandchild core.Task) *world {
	w := newWorld(t)
	w.lead()
	top := function("p", "f", "")
	top.Headers, top.Task.Secrets = headers, []offer.SecretRef{{Name: "own", Variable: "V"}}
	require.NoError(t, w.submitTask(top))
	w.report("p", offer.Killed, suspension(t, function("c", "f", "")))
	w.settle()
	w.lead()
	w.report("p:c", offer.Killed, suspension(t, grandchild))
	w.settle()
	return w
}

func TestTenant_DescendantsGetNoMoreThanTheSubmittedJob(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*offer.Task){
		`the secret "other"`:     func(t *offer.Task) { t.Secrets = []offer.SecretRef{{Name: "other", Variable: "V"}} },
		"2 cpus":                 func(t *offer.Task) { t.Resources = resource.Must("cpus:2") },
		"a higher limit of cpus": func(t *offer.Task) { t.Limits = []offer.Limit{{Name: "cpus", Amount: offer.NoLimit}} },
	} {
		child := function("g", "f", "")
		change(&child.Task)
		require.Contains(t, reportGrandchild(t, nil, child).running, offer.TaskID("p:c:g"), "the program's own children are free")
		w := reportGrandchild(t, map[string]string{TenantHeader: "a"}, child)
		require.Nil(t, w.q.jobs["p:c:g"])
		require.ErrorContains(t, w.q.jobs["p:c"].result().Err(), want)
	}
}

func TestTenant_DescendantsCallOnlyItsFunctions(t *testing.T) {
	t.Parallel()
	headers := map[string]string{TenantHeader: "a", FunctionsHeader: JoinFunctions([]string{"a-*", "resize", "not other"})}
	for name, allowed := range map[string]bool{"f": true, "a-x": true, "resize": true, "resize2": false, "other": false} {
		disguised := warm("g")
		disguised.Task.Data = warmcall.Join(name, nil)
		for _, child := range []core.Task{function("g", name, ""), disguised} {
			w := reportGrandchild(t, headers, child)
			require.Equal(t, allowed, w.q.jobs["p:c:g"] != nil, name)
			if !allowed {
				require.ErrorContains(t, w.q.jobs["p:c"].result().Err(), `it calls "`+name+`" (allowed for tenant "a"`)
			}
		}
	}
}

func TestTenant_DescendantsKeepToItsWorkersAndKeys(t *testing.T) {
	t.Parallel()
	child := warm("g")
	child.Role, child.Backoff, child.Limit = "b", "b/x", &core.Limit{Key: "k", Running: 1}
	child.Task.Secrets = []offer.SecretRef{{Name: "own", Variable: "V"}}
	child.Task.Executor.Command = &offer.Command{Value: "id", User: "root"}
	child.Task.Volumes = []offer.Volume{{HostPath: "/srv", ContainerPath: "/srv"}}
	j := reportGrandchild(t, map[string]string{TenantHeader: "a"}, child).q.jobs["p:c:g"]
	s, err := j.spec()
	require.NoError(t, err)
	require.Equal(t, WorkerFor("a", s.Task), s.Task.Task.Executor)
	require.Equal(t, []string{"a/k", "", ""}, []string{j.options.limit.Key, s.Task.Role, s.Task.Backoff})
	require.Empty(t, s.Task.Task.Volumes)
}

func TestTenant_DescendantsGetTheLowerDiskLimits(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ parent, child, want offer.DiskIO }{
		"Inherited":  {parent: offer.DiskIO{IOPS: 100}, want: offer.DiskIO{IOPS: 100}},
		"OnlyItsOwn": {child: offer.DiskIO{Bandwidth: 5}, want: offer.DiskIO{Bandwidth: 5}},
		"OneLowerOneHigher": {
			parent: offer.DiskIO{Bandwidth: 50, IOPS: 100},
			child:  offer.DiskIO{Bandwidth: 5, IOPS: 900},
			want:   offer.DiskIO{Bandwidth: 5, IOPS: 100},
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.lead()
			parent, child := function("p", "f", ""), function("c", "f", "")
			parent.Headers = map[string]string{TenantHeader: "a"}
			parent.Task.DiskIO = c.parent
			child.Task.DiskIO = c.child
			require.NoError(t, w.submitTask(parent))
			w.report("p", offer.Killed, suspension(t, child))
			w.settle()
			s, err := w.q.jobs["p:c"].spec()
			require.NoError(t, err)
			require.Equal(t, c.want, s.Task.Task.DiskIO)
		})
	}
}

func TestArray_ReservesTheIDsOfItsMembers(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.lead()
	array := function("a", "f", "")
	array.Array, array.Start = &core.Array{First: 1, Last: 9, Step: 2}, w.now.AddDate(1, 0, 0)
	require.NoError(t, w.submitTask(array))
	require.ErrorIs(t, w.submitTask(function("a_7", "f", "")), ErrIDReused)
	for _, id := range []string{"a_8", "a_07", "a_11", "a_x", "b_7"} {
		require.NoError(t, w.submitTask(function(id, "f", "")))
	}
}

func TestWarmCall_WithAVolumeIsRefused(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.lead()
	call := warm("a")
	call.Task.Volumes = []offer.Volume{{ContainerPath: "key", ReadOnly: true, Secret: offer.Secret("x")}}
	require.ErrorContains(t, w.submitTask(call), "use Secrets")
}
