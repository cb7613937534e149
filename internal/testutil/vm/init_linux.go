package vm

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// Main runs the tests and does not return where the process is the first of a guest. It does nothing elsewhere. Call it first in TestMain.
func Main() {
	if os.Getpid() != 1 || os.Getenv(mark) == "" {
		return
	}
	var host unix.Utsname
	_ = unix.Uname(&host)
	fmt.Print("\n", begins, "guest: Linux ", unix.ByteSliceToString(host.Release[:]), "\n")
	status, err := first()
	if err != nil {
		fmt.Println("the guest cannot run tests:", err)
	}
	fmt.Printf("\n%s%d\n", ends, status)
	_ = unix.Reboot(unix.LINUX_REBOOT_CMD_POWER_OFF)
	select {}
}

// first makes a machine of what the kernel has left, and is the parent of all orphans until the tests end.
func first() (status int, err error) {
	if err := settle(); err != nil {
		return 1, err
	}
	for _, m := range []struct{ kind, path, options string }{{"proc", "/proc", ""}, {"sysfs", "/sys", ""}, {"devtmpfs", "/dev", ""}, {"devpts", "/dev/pts", ""},
		{"tmpfs", "/dev/shm", ""}, {"tmpfs", "/tmp", "size=100%"}, {"cgroup2", "/sys/fs/cgroup", ""}} {
		if err := os.MkdirAll(m.path, 0o755); err != nil {
			return 1, err
		}
		if err := unix.Mount(m.kind, m.path, m.kind, 0, m.options); err != nil {
			return 1, fmt.Errorf("mount %s: %w", m.path, err)
		}
	}
	modules, _ := filepath.Glob("/modules/*")
	for _, path := range modules {
		if err := load(path); err != nil {
			return 1, fmt.Errorf("load %s: %w", path, err)
		}
	}
	if _, err := os.Stat("/bin/mkfs.ext4"); err == nil {
		const script = "PATH=/bin; mkfs.ext4 -q -O ^has_journal /tmp/disk 256M && mount -o loop /tmp/disk /tmp"
		if out, err := exec.Command("/bin/sh", "-c", script).CombinedOutput(); err != nil {
			return 1, fmt.Errorf("put /tmp on ext4: %w: %s", err, out)
		}
	}
	if err := os.Chmod("/tmp", 0o777|os.ModeSticky); err != nil {
		return 1, err
	}
	arguments, err := os.ReadFile("/arguments")
	if err != nil {
		return 1, err
	}
	child, err := syscall.ForkExec("/init", append([]string{"/init"}, strings.Split(string(arguments), "\n")...),
		&syscall.ProcAttr{Dir: "/tmp", Env: []string{"PATH=/bin", "HOME=/tmp", mark + "=1"}, Files: []uintptr{0, 1, 2}})
	if err != nil {
		return 1, err
	}
	for {
		var ws syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &ws, 0, nil)
		switch {
		case err == syscall.EINTR:
		case err != nil:
			return 1, err
		case pid == child && ws.Signaled():
			return 128 + int(ws.Signal()), nil
		case pid == child:
			return ws.ExitStatus(), nil
		}
	}
}

// settle makes a mount of the first root folder, which the kernel lets nobody leave, and brings the loopback up.
func settle() error {
	const dir = "/root"
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if err := errors.Join(unix.Mount("/", dir, "", unix.MS_BIND, ""), os.Chdir(dir), unix.Mount(".", "/", "", unix.MS_MOVE, ""), unix.Chroot("."), os.Chdir("/")); err != nil {
		return fmt.Errorf("root folder: %w", err)
	}
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	lo, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	lo.SetUint16(unix.IFF_UP)
	return unix.IoctlIfreq(fd, unix.SIOCSIFFLAGS, lo)
}

// load loads a kernel module.
func load(path string) error {
	b, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return unix.InitModule(b, "")
}
