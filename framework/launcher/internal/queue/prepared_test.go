package queue

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func plainWarmCall(id string) *core.Task {
	worker := &offer.Executor{ID: "worker", Function: warmcall.Worker, Labels: []resource.Label{{Key: "k", Value: "v"}}}
	return &core.Task{Retry: &core.Retry{Failures: 1}, Task: offer.Task{ID: offer.TaskID(id), Name: "f", Executor: worker,
		Data: warmcall.Join("f", []byte(id)), Resources: resource.Must("cpus:1"), Limits: []offer.Limit{{Name: resource.CPUs, Amount: 2000}}}}
}

// eachChange changes one field below v at a time, calls visit with its path, and restores it.
func eachChange(v reflect.Value, path string, visit func(path string)) {
	old := reflect.New(v.Type()).Elem()
	old.Set(v)
	switch {
	case v.Type() == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(time.Unix(1e9, 0)))
	case v.Kind() == reflect.Struct:
		for field, value := range v.Fields() {
			eachChange(value, path+"."+field.Name, visit)
		}
		return
	case v.Kind() == reflect.Pointer && !v.IsNil():
		eachChange(v.Elem(), path, visit)
		v.SetZero()
	case v.Kind() == reflect.Slice && v.Len() > 0:
		eachChange(v.Index(0), path+"[0]", visit)
		v.SetZero()
	case v.Kind() == reflect.Bool:
		v.SetBool(!v.Bool())
	case v.CanFloat():
		v.SetFloat(2)
	default:
		overwrite(v, 7)
	}
	visit(path)
	v.Set(old)
}

// Whatever field differs from the last call's, the outcome is that of a Preparer which has seen nothing.
func TestPreparer_NoticesEveryField(t *testing.T) {
	cfg, changed := &core.Config{}, plainWarmCall("b")
	var paths []string
	eachChange(reflect.ValueOf(changed).Elem(), "", func(path string) {
		paths = append(paths, path)
		var used, fresh Preparer
		_, err := used.prepare(Spec{Task: plainWarmCall("a")}, cfg)
		require.NoError(t, err)

		got, gotErr := used.prepare(Spec{Task: new(*changed)}, cfg)
		want, wantErr := prepareItem(Spec{Task: new(*changed)}, cfg, &fresh.Encoder)
		require.Equal(t, fmt.Sprint(wantErr), fmt.Sprint(gotErr), path)
		require.Equal(t, string(want.text), string(got.text), path)
	})
	require.Subset(t, paths, []string{".Retry.Max", ".Task.Executor.Labels[0].Value", ".Task.Resources[0].Shared", ".Deadline"})
}

func TestPreparer_ChecksWhatIsACallsOwn(t *testing.T) {
	for name, change := range map[string]func(*core.Task){
		"slash":     func(t *core.Task) { t.Task.ID = "a/b" },
		"long ID":   func(t *core.Task) { t.Task.ID = offer.TaskID(strings.Repeat("x", core.MaxTaskID+1)) },
		"slot":      func(t *core.Task) { t.Task.ID = warmcall.SlotPrefix + "1" },
		"not UTF-8": func(t *core.Task) { t.Task.ID = "\xff" },
		"large":     func(t *core.Task) { t.Task.Data = warmcall.Join("f", make([]byte, core.MaxTaskBytes)) },
	} {
		p, cfg, bad := new(Preparer), &core.Config{}, plainWarmCall("b")
		_, err := p.prepare(Spec{Task: plainWarmCall("a")}, cfg)
		require.NoError(t, err)

		change(bad)
		_, err = p.prepare(Spec{Task: bad}, cfg)
		require.Error(t, err, name)
	}
}

func TestPreparer_ValidatesAgainUnderAnotherConfig(t *testing.T) {
	p, call := new(Preparer), plainWarmCall("a")
	call.Role = "web"
	_, err := p.prepare(Spec{Task: call}, &core.Config{Roles: []string{"web"}})
	require.NoError(t, err)
	_, err = p.prepare(Spec{Task: call}, &core.Config{Roles: []string{"batch"}})
	require.ErrorContains(t, err, "Role")
}

// Requests share one copy of a template, and none of their submitters' memory.
func TestDetach_UsesThePreparedCopy(t *testing.T) {
	p, cfg := new(Preparer), &core.Config{}
	var workers []*offer.Executor
	for _, id := range []string{"a", "b"} {
		submitted := plainWarmCall(id)
		want := plain.Clone(*submitted)
		var r Request
		require.NoError(t, r.Prepare([]Spec{{Task: new(*submitted)}}, cfg, p))
		r.Detach(func(Spec) { t.Error("a plain call was cloned") })

		overwrite(reflect.ValueOf(submitted).Elem(), 9)
		require.Equal(t, want, *r.Specs()[0].Task)
		workers = append(workers, r.Specs()[0].Task.Task.Executor)
	}
	require.Same(t, workers[0], workers[1])
}
