//go:build amd64 && !meros_debug

package supervisor

import (
	"encoding/binary"
	"fmt"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// An image is a piece of memory for another process, which has it at an address that is known.
type image struct {
	base  uintptr
	bytes []byte
	moved map[uintptr]uintptr // where what is at an address here is there
}

// imageOf is the image of a minder and of all that its calls point to.
func imageOf(m *minder, base uintptr) ([]byte, error) {
	im := &image{base: base, bytes: make([]byte, 0, 16<<10), moved: map[uintptr]uintptr{}}
	im.add(unsafe.Pointer(m), unsafe.Sizeof(*m))
	for _, k := range m.task.keep {
		if err := im.keep(k); err != nil {
			return nil, err
		}
	}
	for at, list := range map[uintptr][]call{unsafe.Offsetof(m.task.list): m.task.list, unsafe.Offsetof(m.task.after): m.task.after} {
		to, err := im.calls(m, list)
		if err != nil {
			return nil, err
		}
		im.set(base+unsafe.Offsetof(m.task)+at, to) // the first word of a slice
	}
	for i, text := range m.texts {
		to, err := im.translate(m, text)
		if err != nil {
			return nil, err
		}
		im.set(base+unsafe.Offsetof(m.texts)+uintptr(i)*unsafe.Sizeof(text), to)
	}
	return im.bytes, nil
}

// calls copies a list of calls, and has their arguments point to where that is which they are about.
func (im *image) calls(m *minder, list []call) (uintptr, error) {
	if len(list) == 0 {
		return 0, nil
	}
	size := unsafe.Sizeof(call{})
	at := im.add(unsafe.Pointer(&list[0]), uintptr(len(list))*size)
	for i := range list {
		for j, arg := range list[i].args {
			to, err := im.translate(m, arg)
			if err != nil {
				return 0, fmt.Errorf("%s: %w", list[i].what, err)
			}
			im.set(at+uintptr(i)*size+unsafe.Offsetof(call{}.args)+uintptr(j)*unsafe.Sizeof(arg), to)
		}
	}
	return at, nil
}

// add copies memory, and returns where it will be.
func (im *image) add(p unsafe.Pointer, size uintptr) uintptr {
	for len(im.bytes)%8 != 0 {
		im.bytes = append(im.bytes, 0)
	}
	at := im.base + uintptr(len(im.bytes))
	im.bytes = append(im.bytes, unsafe.Slice((*byte)(p), size)...)
	return at
}

func (im *image) set(at, value uintptr) {
	binary.NativeEndian.PutUint64(im.bytes[at-im.base:], uint64(value))
}

func (im *image) text(p *byte) uintptr {
	return im.add(unsafe.Pointer(p), uintptr(len(unix.BytePtrToString(p))+1))
}

// keep copies something that a roll keeps.
func (im *image) keep(what any) error {
	switch k := what.(type) {
	case *minder: // itself
	case *byte:
		im.moved[address(k)] = im.text(k)
	case []*byte:
		at := im.add(unsafe.Pointer(&k[0]), uintptr(len(k))*unsafe.Sizeof(k[0]))
		for i, text := range k[:len(k)-1] { // the last is nil
			im.set(at+uintptr(i)*unsafe.Sizeof(text), im.text(text))
		}
		im.moved[address(&k[0])] = at
	case *unix.SockFprog:
		filter := im.add(unsafe.Pointer(k.Filter), uintptr(k.Len)*unsafe.Sizeof(*k.Filter))
		at := im.add(unsafe.Pointer(k), unsafe.Sizeof(*k))
		im.set(at+unsafe.Offsetof(k.Filter), filter)
		im.moved[address(k)] = at
	case *syscall.Rlimit:
		im.moved[address(k)] = im.add(unsafe.Pointer(k), unsafe.Sizeof(*k))
	case *unix.MountAttr:
		im.moved[address(k)] = im.add(unsafe.Pointer(k), unsafe.Sizeof(*k))
	case *unix.CapUserHeader:
		im.moved[address(k)] = im.add(unsafe.Pointer(k), unsafe.Sizeof(*k))
	case *[2]unix.CapUserData:
		im.moved[address(k)] = im.add(unsafe.Pointer(k), unsafe.Sizeof(*k))
	case []uint32:
		im.moved[address(&k[0])] = im.add(unsafe.Pointer(&k[0]), uintptr(len(k))*unsafe.Sizeof(k[0]))
	default:
		return fmt.Errorf("a %T cannot be given to another process", what)
	}
	return nil
}

// No number that a call is given is between these, and every address is.
const leastAddress, mostAddress = 1 << 32, 1 << 62

// translate returns an argument of a call as it is there: an address of what the roll keeps or of the minder itself is another one.
func (im *image) translate(m *minder, arg uintptr) (uintptr, error) {
	if to, ok := im.moved[arg]; ok {
		return to, nil
	}
	if self := address(m); arg >= self && arg < self+unsafe.Sizeof(*m) {
		return im.base + arg - self, nil
	}
	if arg >= leastAddress && arg < mostAddress {
		return 0, fmt.Errorf("a system call argument points outside the recorded buffers")
	}
	return arg, nil
}
