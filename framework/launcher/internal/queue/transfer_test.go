package queue

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// overwrite sets all strings and integers below v to n, in the memory that v has. It allocates what is nil.
func overwrite(v reflect.Value, n int) {
	switch {
	case !v.CanSet():
	case v.Kind() == reflect.String:
		v.SetString(fmt.Sprint(n))
	case v.CanInt():
		v.SetInt(int64(n))
	case v.CanUint():
		v.SetUint(uint64(n))
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			overwrite(v.Field(i), n)
		}
	case v.Kind() == reflect.Pointer:
		if v.IsNil() {
			v.Set(reflect.New(v.Type().Elem()))
		}
		overwrite(v.Elem(), n)
	case v.Kind() == reflect.Slice:
		if v.Len() == 0 {
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		}
		overwrite(v.Index(0), n)
	case v.Kind() == reflect.Map:
		if v.IsNil() {
			v.Set(reflect.MakeMap(v.Type()))
		}
		value := reflect.New(v.Type().Elem()).Elem()
		overwrite(value, n)
		v.SetMapIndex(reflect.Zero(v.Type().Key()), value)
	}
}

// It fails for a field that is added to setOwnFields alone.
func TestCloneOwnFields_SharesNothing(t *testing.T) {
	var submitted, own core.Task
	overwrite(reflect.ValueOf(&submitted).Elem(), 1)
	setOwnFields(&own, &submitted)
	want := plain.Clone(own)

	cloneOwnFields(&own)
	overwrite(reflect.ValueOf(&submitted).Elem(), 2)
	require.Equal(t, want, own)
}

func TestDetach_SharesOnlyEqualTemplates(t *testing.T) {
	withSecret := func(id, secret string) core.Task {
		command := &offer.Command{Value: "true", Environment: []offer.Variable{{Name: "KEY", Value: secret}}, SecretVariables: []string{"KEY"}}
		return core.Task{Task: offer.Task{ID: offer.TaskID(id), Resources: resource.Must("cpus:1"), Command: command}}
	}
	tasks := []core.Task{function("a", "f", "1"), function("b", "f", "2"), withSecret("c", "one"), withSecret("d", "two"),
		function("e", "f", "3"), function("f", "g", "4"), function("g", "g", "5")}
	tasks[1].Headers = map[string]string{"h": "v"}
	tasks[6].Priority = 1
	tasks = plain.Clone(tasks)
	var specs []Spec
	for _, task := range tasks {
		specs = append(specs, Spec{Task: &task})
	}
	want := plain.Clone(specs)

	var r Request
	var cloned []string
	require.NoError(t, r.Prepare(specs, &core.Config{}, new(Preparer)))
	r.Detach(func(s Spec) {
		cloned = append(cloned, s.ID())
		*s.Task = plain.Clone(*s.Task)
	})
	for i := range tasks {
		overwrite(reflect.ValueOf(&tasks[i]).Elem(), 9)
	}

	require.Equal(t, want, r.Specs())
	require.Equal(t, []string{"a", "c", "d", "f", "g"}, cloned)
}

// The encoder keeps the last resources, and a request is prepared before it is detached.
func TestPrepare_CallerRefillsItsResources(t *testing.T) {
	task, enc := function("a", "f", "1"), new(Preparer)
	task.Task.Resources = resource.Must("cpus:1")
	var first, second Request
	require.NoError(t, first.Prepare([]Spec{{Task: &task}}, &core.Config{}, enc))

	task.Task.Resources[0].Scalar *= 2
	require.NoError(t, second.Prepare([]Spec{{Task: &task}}, &core.Config{}, enc))
	require.NotEqual(t, string(first.items[0].text), string(second.items[0].text))
}

// Specs returns what the request submits.
func (r *Request) Specs() []Spec {
	specs := make([]Spec, len(r.items))
	for i := range r.items {
		specs[i] = r.items[i].Spec
	}
	return specs
}
