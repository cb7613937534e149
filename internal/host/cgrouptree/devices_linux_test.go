package cgrouptree

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/isolationtest"
)

// execute is what the kernel does with the instructions that are used.
func execute(t *testing.T, code []instruction, asked permit) bool {
	kinds := map[byte]uint32{'b': unix.BPF_DEVCG_DEV_BLOCK, 'c': unix.BPF_DEVCG_DEV_CHAR}
	context := []uint32{kinds[asked.kind] | uint32(asked.rights)<<16, uint32(asked.major), uint32(asked.minor)}
	var r [11]uint64
	for at, steps := 0, 0; steps <= len(code); at, steps = at+1, steps+1 {
		c := code[at]
		to, value := &r[c.registers&15], uint64(int64(c.value))
		switch c.code {
		case unix.BPF_LDX | unix.BPF_MEM | unix.BPF_W:
			require.EqualValues(t, 1, c.registers>>4, "the context")
			*to = uint64(context[c.skip/4])
		case unix.BPF_ALU64 | unix.BPF_MOV | unix.BPF_X:
			*to = r[c.registers>>4]
		case unix.BPF_ALU64 | unix.BPF_MOV | unix.BPF_K:
			*to = value
		case unix.BPF_ALU64 | unix.BPF_RSH | unix.BPF_K:
			*to >>= value
		case unix.BPF_ALU64 | unix.BPF_AND | unix.BPF_K:
			*to &= value
		case unix.BPF_JMP | unix.BPF_JNE | unix.BPF_K:
			if *to != value {
				at += int(c.skip)
			}
		case unix.BPF_JMP | unix.BPF_JSET | unix.BPF_K:
			if *to&value != 0 {
				at += int(c.skip)
			}
		case unix.BPF_JMP | unix.BPF_EXIT:
			return r[0] == 1
		default:
			require.Fail(t, "unknown instruction", "%+v", c)
		}
	}
	require.Fail(t, "the program goes in circles")
	return false
}

func TestAFilterAllowsWhatTheSameLinesDoInVersion1(t *testing.T) {
	for _, c := range []struct {
		allowed     []string
		yes, denied string
	}{
		{nil, "", "c 1:3 r, b 8:0 m"},
		{defaultDevices, "c 1:3 rw, c 1:3 m, c 1:9 r, c 5:2 rw, c 136:0 rw, c 136:77 rw, c 1:11 m, b 8:0 m",
			"c 1:11 r, c 1:11 w, c 1:11 rm, c 5:1 rw, b 1:3 r, b 8:0 r, c 3:1 r, c 137:0 r, c 10:229 rw"},
		{[]string{"b 8:* r", "c *:7 w"}, "b 8:0 r, b 8:17 r, c 1:7 w, c 200:7 w", "b 8:0 rw, b 8:0 w, b 8:0 m, b 9:0 r, c 8:0 r, c 1:7 r, c 1:8 w, b 1:7 w"},
		{[]string{"c 10:229 r", "c 1:3 m", "c 10:229 w"}, "c 10:229 r, c 10:229 w, c 10:229 rw", "c 10:229 m, c 10:229 rwm, c 1:3 r"},
		{[]string{"c 10:* r", "c 10:229 w"}, "c 10:229 r, c 10:229 w", "c 10:229 rw"}, // no line alone allows both
		{[]string{"c 4095:1048575 r"}, "c 4095:1048575 r", "c 4095:1048574 r, c 4094:1048575 r"},
		{[]string{"a *:* rwm", "c 1:3 r"}, "c 1:3 rwm, b 8:0 rwm, c 4095:1048575 m", ""},
	} {
		code := compile(permits(c.allowed))
		for list, want := range map[string]bool{c.yes: true, c.denied: false} {
			for _, s := range strings.FieldsFunc(list, func(r rune) bool { return r == ',' }) {
				asked, ok := parsePermit(strings.TrimSpace(s))
				require.True(t, ok, s)
				require.Equal(t, want, execute(t, code, asked), "%s of %q", s, c.allowed)
			}
		}
	}
}

func TestALineThatIsNoDeviceIsRefused(t *testing.T) {
	for _, s := range []string{"", "c", "c 1:3", "c 1:3 ", "c 1 r", "c 1:3 rwmr", "c 1:3 x", "c  1:3 r", "c 1:3 r ", "d 1:3 r", "c -1:3 r", "c +1:3 r", "c 4096:0 r",
		"c 0:1048576 r", "c :3 r", "a 1:3 r", "a *:* r", "cc 1:3 r"} {
		_, ok := parsePermit(s)
		require.False(t, ok, "%q", s)
	}
}

// withoutDevices is an isolator on a machine whose version 1 does not have the controller for devices.
func withoutDevices(t *testing.T, change ...func(*Config)) *Isolator {
	testenv.Root(t)
	mounts := only(t, func(m mount) bool { return !slices.Contains(m.options, devices) })
	i := real(t, append(change, func(c *Config) { c.Mounts = mounts })...)
	if i.with(devices) == nil {
		t.Skip("this machine has no hierarchy of version 2")
	}
	return i
}

func TestVersion2HoldsToDevicesWhereVersion1DoesNot(t *testing.T) {
	i := withoutDevices(t)
	require.Empty(t, i.Lacks())
	cannotOpenOthers(t, i)
}

func TestADeviceThatIsNamedCanBeUsedAsFarAsItSays(t *testing.T) {
	i := withoutDevices(t, func(c *Config) { c.Devices = []string{"c 1:11 w"} })
	node := kmsg(t)
	k := run(t, i, isolationtest.Spec(t, "c", fmt.Sprintf(": > %s && echo written; : < %s", node, node)))
	require.Error(t, k.wait(t))
	require.Contains(t, k.output(), "written")
	require.Contains(t, k.output(), "Operation not permitted")
}

// So it is with what systemd attaches to its slices and services.
func TestWhatACgroupAboveForbidsStaysForbidden(t *testing.T) {
	i := withoutDevices(t)
	require.NoError(t, i.Prepare(ctx, isolationtest.Spec(t, "other", "true"), &isolation.Plan{}))
	dir, _ := i.group("other").dir(devices)
	hold, err := realKernel{}.filter(permits([]string{"c 1:3 rw", "c 1:11 rw"}))
	require.NoError(t, err)
	require.NoError(t, hold(filepath.Dir(dir)))
	k := run(t, i, isolationtest.Spec(t, "c", ": < /dev/null && echo null; (: < /dev/zero) || (: < "+kmsg(t)+") || echo no more"))
	require.NoError(t, k.wait(t))
	require.Regexp(t, "(?s)^null\n.*/dev/zero: Operation not permitted.*/device: Operation not permitted.*no more\n$", k.output())
	require.NoError(t, i.Cleanup(ctx, "other"))
}

func TestASlaveThatMayNotUseBPFSaysSo(t *testing.T) {
	cfg := withoutDevices(t).cfg
	var i *Isolator
	var wg sync.WaitGroup
	var err error
	wg.Go(func() {
		runtime.LockOSThread() // and the thread ends with the goroutine
		header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
		var data [2]unix.CapUserData
		if err = unix.Capget(&header, &data[0]); err != nil {
			return
		}
		data[0].Effective &^= 1 << unix.CAP_SYS_ADMIN
		data[1].Effective &^= 1 << (unix.CAP_BPF - 32)
		if err = unix.Capset(&header, &data[0]); err == nil {
			i, err = New(cfg)
		}
	})
	wg.Wait()
	require.NoError(t, err)
	require.Equal(t, []string{"the kernel refuses the device filter (load: operation not permitted), so devices are not restricted"}, i.Lacks())
	require.NoError(t, i.Prepare(ctx, isolationtest.Spec(t, "c", "true"), &isolation.Plan{}))
	require.NoError(t, i.Cleanup(ctx, "c"))
}

// programs are the numbers that the kernel has given to the BPF programs which this process holds on to.
func programs() (ids []uint32) {
	infos, _ := filepath.Glob("/proc/self/fdinfo/*")
	for _, path := range infos {
		b, _ := os.ReadFile(path)
		if _, rest, is := strings.Cut(string(b), "prog_id:"); is {
			var id uint32
			_, _ = fmt.Sscan(rest, &id)
			ids = append(ids, id)
		}
	}
	return ids
}

// exists reports whether the kernel has a program.
func exists(t *testing.T, program uint32) bool {
	attributes := struct{ id, next, flags uint32 }{id: program}
	fd, err := bpf(unix.BPF_PROG_GET_FD_BY_ID, unsafe.Pointer(&attributes), unsafe.Sizeof(attributes))
	if err == nil {
		require.NoError(t, syscall.Close(fd))
	} else {
		require.ErrorIs(t, err, syscall.ENOENT)
	}
	return err == nil
}

// What keeps the filter is the cgroup, and not the slave's descriptor.
func TestAFilterOutlivesTheSlaveAndNotTheCgroup(t *testing.T) {
	cfg := withoutDevices(t).cfg
	spec := isolationtest.Spec(t, "c", "true")
	before, dir, program := programs(), "", uint32(0)
	func() {
		first, err := New(cfg)
		require.NoError(t, err)
		require.NoError(t, first.Prepare(ctx, spec, &isolation.Plan{}))
		dir, _ = first.group("c").dir(devices)
		for _, id := range programs() {
			if !slices.Contains(before, id) {
				program = id
			}
		}
		require.NotZero(t, program)
	}()
	testenv.Eventually(t, "the descriptor is closed with the isolator", func() bool { runtime.GC(); return !slices.Contains(programs(), program) })
	require.True(t, exists(t, program))
	node := kmsg(t)
	open := func() error {
		folder, err := os.Open(dir)
		require.NoError(t, err)
		defer folder.Close()
		cmd := exec.Command("/bin/sh", "-c", "echo x > /dev/null && : < "+node)
		cmd.SysProcAttr = &syscall.SysProcAttr{UseCgroupFD: true, CgroupFD: int(folder.Fd())}
		out, err := cmd.CombinedOutput()
		if err != nil {
			require.Contains(t, string(out), "Operation not permitted")
		}
		return err
	}
	require.Error(t, open())
	cfg.Devices = []string{"c 1:11 r"}
	next, err := New(cfg)
	require.NoError(t, err)
	require.NoError(t, next.Prepare(ctx, spec, &isolation.Plan{}), "of a container that the first has not started")
	require.Error(t, open(), "both must allow it")
	require.NoError(t, next.Cleanup(ctx, "c"))
	testenv.Eventually(t, "the kernel has freed the first one's filter", func() bool { return !exists(t, program) })
	require.NoError(t, next.Prepare(ctx, spec, &isolation.Plan{}))
	require.NoError(t, open())
	require.NoError(t, next.Cleanup(ctx, "c"))
}
