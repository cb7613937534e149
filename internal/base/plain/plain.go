// Package plain copies plain data where it passes between the library and its host program.
package plain

import (
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"
)

// Clone returns a deep copy of the slices, maps and pointers in v, which must have no cycle. Handles
// stay shared: functions, channels, interfaces inside v, and pointers to structs that have unexported
// fields or are another module's, such as loggers and TLS settings.
// Unexported fields are copied by assignment.
func Clone[T any](v T) T {
	detach(&v)
	return v
}

func detach(pointer any) {
	v := reflect.ValueOf(pointer).Elem()
	if v.Kind() != reflect.Interface {
		unshare(v)
	} else if !v.IsNil() {
		v.Set(copyOf(v.Elem()))
	}
}

// copyOf returns an addressable deep copy.
func copyOf(v reflect.Value) reflect.Value {
	c := reflect.New(v.Type()).Elem()
	c.Set(v)
	unshare(c)
	return c
}

// unshare replaces all that v refers to by copies.
func unshare(v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		for _, i := range layoutOf(v.Type()).references {
			unshare(v.Field(i))
		}
	case reflect.Pointer:
		if !v.IsNil() && !isHandle(v.Type().Elem()) {
			v.Set(copyOf(v.Elem()).Addr())
		}
	case reflect.Slice:
		if v.Cap() > 0 {
			reallocate(v)
			unshareElements(v)
		}
	case reflect.Array:
		unshareElements(v)
	case reflect.Map:
		if !v.IsNil() {
			c := reflect.MakeMapWithSize(v.Type(), v.Len())
			for entries := v.MapRange(); entries.Next(); {
				c.SetMapIndex(entries.Key(), copyOf(entries.Value()))
			}
			v.Set(c)
		}
	}
}

// reallocate moves a slice's elements to a new array without spare capacity. Most slices are bytes or
// short. They avoid reflect.MakeSlice, which allocates the slice's header too.
func reallocate(v reflect.Value) {
	var old [4]reflect.Value
	switch n := v.Len(); {
	case v.Type().Elem().Kind() == reflect.Uint8:
		v.SetBytes(slices.Clip(append([]byte{}, v.Bytes()...)))
	case n > 0 && n <= len(old):
		for i := range n {
			old[i] = v.Index(i)
		}
		v.SetZero()
		v.Grow(n)
		v.SetLen(n)
		v.SetCap(n)
		for i := range n {
			v.Index(i).Set(old[i])
		}
	default:
		c := reflect.MakeSlice(v.Type(), n, n)
		reflect.Copy(c, v)
		v.Set(c)
	}
}

func unshareElements(v reflect.Value) {
	if hasReferences(v.Type().Elem()) {
		for i := range v.Len() {
			unshare(v.Index(i))
		}
	}
}

func hasReferences(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map:
		return true
	case reflect.Array:
		return hasReferences(t.Elem())
	case reflect.Struct:
		return len(layoutOf(t).references) > 0
	}
	return false
}

func isHandle(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && layoutOf(t).handle && t != reflect.TypeFor[time.Time]()
}

// A layout describes a struct type.
type layout struct {
	references []int // the exported fields that may refer to other memory
	handle     bool
}

var layouts sync.Map // by reflect.Type

func layoutOf(t reflect.Type) *layout {
	if known, ok := layouts.Load(t); ok {
		return known.(*layout)
	}

	module, _, _ := strings.Cut(reflect.TypeFor[layout]().PkgPath(), "/internal/")
	l := &layout{handle: !strings.HasPrefix(t.PkgPath(), module)}
	for i := range t.NumField() {
		if f := t.Field(i); !f.IsExported() {
			l.handle = true
		} else if hasReferences(f.Type) {
			l.references = append(l.references, i)
		}
	}
	layouts.Store(t, l)
	return l
}
