package cgrouptree

import (
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/base/procfs"
)

// An instruction is the kernel's struct bpf_insn.
type instruction struct {
	code      uint8
	registers uint8 // the one that is changed or compared, and 16 times the one that is read
	skip      int16 // instructions, or for a load the offset
	value     int32
}

// compile makes the program that the kernel runs whenever a process opens or makes a node: it returns 1 for what one of the permits allows, and
// else 0. It is given what is asked for as three numbers: the kind and 65536 times the rights, major and minor.
func compile(allowed []permit) []instruction {
	const result, asked, kind, rights, major, minor = 0, 1, 2, 3, 4, 5 // registers
	const load = unix.BPF_LDX | unix.BPF_MEM | unix.BPF_W
	code := []instruction{
		{code: load, registers: kind | asked<<4},
		{code: load, registers: major | asked<<4, skip: 4},
		{code: load, registers: minor | asked<<4, skip: 8},
		{code: unix.BPF_ALU64 | unix.BPF_MOV | unix.BPF_X, registers: rights | kind<<4},
		{code: unix.BPF_ALU64 | unix.BPF_RSH | unix.BPF_K, registers: rights, value: 16},
		{code: unix.BPF_ALU64 | unix.BPF_AND | unix.BPF_K, registers: kind, value: 0xffff},
		{code: unix.BPF_ALU64 | unix.BPF_MOV | unix.BPF_K, registers: result, value: 1},
	}
	differs := func(register uint8, value int32) instruction {
		return instruction{code: unix.BPF_JMP | unix.BPF_JNE | unix.BPF_K, registers: register, value: value}
	}
	for _, p := range allowed {
		// It asks for more than this permits.
		tests := []instruction{{code: unix.BPF_JMP | unix.BPF_JSET | unix.BPF_K, registers: rights, value: ^p.rights}}
		switch p.kind {
		case 'b':
			tests = append(tests, differs(kind, unix.BPF_DEVCG_DEV_BLOCK))
		case 'c':
			tests = append(tests, differs(kind, unix.BPF_DEVCG_DEV_CHAR))
		}
		if p.major != anyNumber {
			tests = append(tests, differs(major, p.major))
		}
		if p.minor != anyNumber {
			tests = append(tests, differs(minor, p.minor))
		}
		for n := range tests {
			tests[n].skip = int16(len(tests) - n) // to the next permit
		}
		code = append(append(code, tests...), instruction{code: unix.BPF_JMP | unix.BPF_EXIT})
	}
	return append(code, instruction{code: unix.BPF_ALU64 | unix.BPF_MOV | unix.BPF_K, registers: result}, instruction{code: unix.BPF_JMP | unix.BPF_EXIT})
}

// filter loads one program for all containers: older kernels count programs among the memory that a user may lock, which is soon used up. Its
// descriptor is closed when nobody can reach hold any more; the kernel keeps the program for as long as a cgroup has it.
func (realKernel) filter(allowed []permit) (hold func(dir string) error, err error) {
	code := compile(allowed)
	license := []byte("Apache-2.0\x00")
	var pin runtime.Pinner
	defer pin.Unpin()
	pin.Pin(&code[0])
	pin.Pin(&license[0])
	load := struct { // the beginning of what belongs to BPF_PROG_LOAD in union bpf_attr
		kind, length  uint32
		code, license uint64
		_, _          uint32 // of a log
		_             uint64
		_, _          uint32
		name          [16]byte
	}{
		kind: unix.BPF_PROG_TYPE_CGROUP_DEVICE, length: uint32(len(code)),
		code: uint64(uintptr(unsafe.Pointer(&code[0]))), license: uint64(uintptr(unsafe.Pointer(&license[0]))),
	}
	copy(load.name[:], "meros_devices")
	fd, err := bpf(unix.BPF_PROG_LOAD, unsafe.Pointer(&load), unsafe.Sizeof(load))
	if err != nil {
		return nil, fmt.Errorf("load: %w", err)
	}
	program := os.NewFile(uintptr(fd), "filter of devices")
	return func(dir string) error {
		defer runtime.KeepAlive(program)
		return attach(dir, int(program.Fd()))
	}, nil
}

// attach adds a program to those of a cgroup. With this flag, what the cgroups above have must allow a device as well, and what a task that runs
// containers itself attaches below cannot allow more.
func attach(dir string, program int) error {
	fd, err := procfs.OpenFile(dir, syscall.O_RDONLY|syscall.O_DIRECTORY)
	if err != nil {
		return err
	}
	defer syscall.Close(fd)
	what := struct{ cgroup, program, kind, flags uint32 }{uint32(fd), uint32(program), unix.BPF_CGROUP_DEVICE, unix.BPF_F_ALLOW_MULTI}
	if _, err := bpf(unix.BPF_PROG_ATTACH, unsafe.Pointer(&what), unsafe.Sizeof(what)); err != nil {
		return &fs.PathError{Op: "attach a filter to", Path: dir, Err: err}
	}
	return nil
}

// bpf is the system call. Whoever adds BPF_PROG_QUERY: from 6.17 to 7.1, kernels write its answer up to byte 64, however short the attributes are.
func bpf(command int, attributes unsafe.Pointer, size uintptr) (int, error) {
	for try := 1; ; try++ {
		n, _, errno := unix.Syscall(unix.SYS_BPF, uintptr(command), uintptr(attributes), size)
		switch {
		case errno == 0:
			return int(n), nil
		case (errno == unix.EAGAIN || errno == unix.EINTR) && try < 100: // a signal, which Go sends to itself
		default:
			return 0, errno
		}
	}
}
