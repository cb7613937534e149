//go:build integration

package aging

import (
	"reflect"
	"regexp"
	"strings"
)

// A census adds up the live heap of one node, by the field that holds it. The runtime's own figure
// would mix all nodes, and could not leave history out. It does not see into closures and channels.
type census struct {
	bytes cost
	seen  map[uintptr]bool
	todo  []holding
}

type holding struct {
	field string // as in "mastercore.allSlaves.slaves"
	value reflect.Value
}

// heapOf must be called while all goroutines are blocked.
func heapOf(roots ...any) cost {
	c := &census{bytes: cost{}, seen: map[uintptr]bool{}}
	c.walk("", reflect.ValueOf(roots))
	for i := 0; i < len(c.todo); i++ { // breadth first, so that the nearest holder is charged
		c.walk(c.todo[i].field, c.todo[i].value)
	}
	return c.bytes
}

// charge reports whether v's memory is met for the first time.
func (c *census) charge(field string, v reflect.Value, bytes int) bool {
	if bytes == 0 || v.Pointer() == 0 || c.seen[v.Pointer()] {
		return false
	}
	c.seen[v.Pointer()] = true
	c.bytes[field] += bytes
	return true
}

func (c *census) walk(field string, v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		if !outside.MatchString(v.Type().Elem().PkgPath()) && c.charge(field, v, int(v.Type().Elem().Size())) {
			c.todo = append(c.todo, holding{field, v.Elem()})
		}
	case reflect.Interface:
		c.walk(field, v.Elem())
	case reflect.String:
		c.charge(field, v, v.Len())
	case reflect.Slice:
		if c.charge(field, v, v.Len()*int(v.Type().Elem().Size())) {
			c.walkElements(field, v)
		}
	case reflect.Array:
		c.walkElements(field, v)
	case reflect.Map:
		if c.charge(field, v, v.Len()*int(v.Type().Key().Size()+v.Type().Elem().Size())) {
			for key, value := range v.Seq2() {
				c.walk(field, key)
				c.walk(field, value)
			}
		}
	case reflect.Struct:
		c.walkFields(field, v)
	}
}

func (c *census) walkElements(field string, v reflect.Value) {
	if v.Type().Elem().Kind() > reflect.Complex128 { // numbers refer to nothing
		for i := range v.Len() {
			c.walk(field, v.Index(i))
		}
	}
}

var (
	// outside has the packages that lead to other nodes or to the test, or that hold only buffers.
	outside   = regexp.MustCompile(`^(context|testing|time|reflect|internal/.*|net.*|crypto/tls|bufio)$|/(aging|memtransport|isolationtest|bbolt)$`)
	shortPath = regexp.MustCompile(`\w+$`)
	// holders have the types whose fields are named. Values and containers count for their holder.
	holders = regexp.MustCompile(`meros/(internal/(core/\w*core|core/planner|core/registry|api|auth|host|proto|storage)|master|slave|framework|election|offer/allocator)`)
)

func (c *census) walkFields(field string, v reflect.Value) {
	t := v.Type()
	if t.PkgPath() == "sync/atomic" && strings.HasPrefix(t.Name(), "Pointer[") {
		target := t.Field(0).Type.Elem().Elem() // of its field _ [0]*T
		c.walk(field, reflect.NewAt(target, v.FieldByName("v").UnsafePointer()))
		return
	}
	named := holders.MatchString(t.PkgPath()) && !strings.Contains(t.Name(), "[")
	for i := range v.NumField() {
		if named {
			field = shortPath.FindString(t.PkgPath()) + "." + t.Name() + "." + t.Field(i).Name
		}
		if history[field] == "" {
			c.walk(field, v.Field(i))
		}
	}
}
