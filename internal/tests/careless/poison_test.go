//go:build integration

package careless

import (
	"bytes"
	"net"
	"reflect"
	"slices"
	"strings"
)

// The values with which the host overwrites its memory.
const (
	poisonText   = "overwritten-by-the-host"
	poisonNumber = 0x5ca1ab1e
	poisonByte   = 0xee
)

var poisonBytes = bytes.Repeat([]byte{poisonByte}, 6)

func ofLibrary(t reflect.Type) bool {
	return strings.HasPrefix(t.PkgPath(), module) && !strings.HasSuffix(t.PkgPath(), "test") && !strings.HasSuffix(t.PkgPath(), "/careless")
}

func pointsToData(t reflect.Type) bool {
	if t.Elem().Kind() != reflect.Struct || t.String() == "*spec.App" {
		return true
	}
	hidden := slices.ContainsFunc(reflect.VisibleFields(t.Elem()), func(f reflect.StructField) bool { return !f.IsExported() })
	return ofLibrary(t.Elem()) && !hidden
}

// overwrite poisons all plain data that v refers to.
func overwrite(v reflect.Value) {
	switch kind := v.Kind(); {
	case kind == reflect.Pointer && pointsToData(v.Type()):
		overwrite(v.Elem())
	case kind == reflect.Struct:
		for f, field := range v.Fields() {
			if f.IsExported() {
				overwrite(field)
			}
		}
	case kind == reflect.Slice:
		for i := range v.Len() {
			overwrite(v.Index(i))
		}
	case kind == reflect.Map:
		for _, key := range v.MapKeys() {
			element := reflect.New(v.Type().Elem()).Elem()
			element.Set(v.MapIndex(key))
			overwrite(element)
			v.SetMapIndex(key, element)
		}
	case !v.CanSet():
	case kind == reflect.String:
		v.SetString(poisonText)
	case kind == reflect.Uint8:
		v.SetUint(poisonByte)
	case kind == reflect.Int || kind == reflect.Int64:
		v.SetInt(poisonNumber)
	}
}

// A search looks for poison in the library's private memory. It cannot see into closures and channels.
type search struct {
	seen  map[place]bool
	found func(field string)
}

type place struct {
	address uintptr
	reflect.Type
}

func (s search) visit(v reflect.Value, field string) {
	poisoned := false
	switch v.Kind() {
	case reflect.String:
		poisoned = strings.Contains(v.String(), poisonText)
	case reflect.Int, reflect.Int64:
		poisoned = v.Int() == poisonNumber
	case reflect.Pointer:
		if at := (place{v.Pointer(), v.Type()}); !s.seen[at] {
			s.seen[at] = true
			s.visit(v.Elem(), field)
		}
	case reflect.Interface:
		s.visit(v.Elem(), field)
	case reflect.Struct:
		s.visitStruct(v, field)
	case reflect.Map:
		for entries := v.MapRange(); entries.Next(); {
			s.visit(entries.Value(), field)
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			poisoned = hasPoison(v.Bytes())
			break
		}
		for i := range v.Len() {
			s.visit(v.Index(i), field)
		}
	}
	if poisoned {
		s.found(field)
	}
}

func (s search) visitStruct(v reflect.Value, field string) {
	t := v.Type()
	if t.PkgPath() == "sync/atomic" && strings.HasPrefix(t.Name(), "Pointer[") {
		load, _ := reflect.PointerTo(t).MethodByName("Load")
		s.visit(reflect.NewAt(load.Type.Out(0).Elem(), v.FieldByName("v").UnsafePointer()), field)
	}
	if !ofLibrary(t) {
		return
	}
	for i := range v.NumField() {
		name := field
		if f := t.Field(i); !f.IsExported() {
			name = t.String() + "." + f.Name
		}
		s.visit(v.Field(i), name)
	}
}

func hasPoison(b []byte) bool {
	return bytes.Contains(b, poisonBytes) || bytes.Contains(b, []byte(poisonText))
}

// A tappedConn looks for poison in what the library sends.
type tappedConn struct {
	net.Conn
	h *host
}

func (c tappedConn) Write(b []byte) (int, error) {
	if hasPoison(b) {
		c.h.foundPoison("a message")
	}
	return c.Conn.Write(b)
}
