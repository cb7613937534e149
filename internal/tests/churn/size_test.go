//go:build integration

package churn

import (
	"reflect"
	"strings"
)

// A census adds up the bytes that each field reaches, so that a new table is covered without a change here.
type census struct {
	bytes map[string]int // by the first parts of the path
	seen  map[uintptr]bool
}

func measure(roots map[string]any) map[string]int {
	bytes := map[string]int{}
	for name, root := range roots {
		census{bytes, map[uintptr]bool{}}.walk(name, reflect.ValueOf(root))
	}
	return bytes
}

func (c census) walk(path string, v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() && !c.seen[v.Pointer()] {
			c.seen[v.Pointer()] = true
			c.bytes[path] += int(v.Type().Elem().Size())
			c.walk(path, v.Elem())
		}
	case reflect.Interface:
		c.walk(path, v.Elem())
	case reflect.String:
		c.bytes[path] += v.Len()
	case reflect.Slice, reflect.Array:
		if v.Kind() == reflect.Slice {
			c.bytes[path] += v.Len() * int(v.Type().Elem().Size())
		}
		for i := range v.Len() {
			c.walk(path, v.Index(i))
		}
	case reflect.Map:
		c.bytes[path] += v.Len() * int(v.Type().Key().Size()+v.Type().Elem().Size())
		for key, value := range v.Seq2() {
			c.walk(path, key)
			c.walk(path, value)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			below := path
			if strings.Count(path, ".") < 2 {
				below += "." + v.Type().Field(i).Name
			}
			c.walk(below, v.Field(i))
		}
	}
}
