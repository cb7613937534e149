//go:build amd64 && !meros_debug

package supervisor

import (
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/namespace"
)

// newNamespaces are the flags with which the first process of a container begins that has namespaces of its own.
const newNamespaces = unix.CLONE_NEWNS | unix.CLONE_NEWIPC | unix.CLONE_NEWUTS | unix.CLONE_NEWPID

// isPlain reports whether a container's namespaces are such that its first process can furnish them by itself.
func isPlain(plan *isolation.Plan) bool {
	_, ok := namespace.Steps(plan)
	return ok
}

// furnishItself has the first process of a container with namespaces of its own make its mounts, wait at the gate, and beget the task, beside which it
// stays, as in initial.
func (r *roll) furnishItself() error {
	name, err := r.text(initName)
	if err != nil {
		return err
	}
	r.add(mayFail, unix.SYS_PRCTL, "name", unix.PR_SET_NAME, name)
	steps, _ := namespace.Steps(r.plan)
	r.add(mustWork, unix.SYS_UMASK, "umask", 0)
	for _, s := range steps {
		target, err := r.text(s.Target)
		if err != nil {
			return err
		}
		if s.Mode != 0 {
			r.add(mustWork, unix.SYS_MKDIRAT, s.What, here, target, uintptr(s.Mode))
			continue
		}
		if s.Attributes|s.Clear != 0 {
			attributes := &unix.MountAttr{Attr_set: s.Attributes, Attr_clr: s.Clear}
			r.keep = append(r.keep, attributes)
			r.add(mustWork, unix.SYS_MOUNT_SETATTR, s.What, here, target, unix.AT_RECURSIVE, address(attributes), unix.MOUNT_ATTR_SIZE_VER0)
			continue
		}
		var texts [3]uintptr
		for i, text := range []string{s.Source, s.Kind, s.Options} {
			if text == "" {
				continue
			}
			if texts[i], err = r.text(text); err != nil {
				return err
			}
		}
		r.add(mustWork, unix.SYS_MOUNT, s.What, texts[0], target, texts[1], s.Flags, texts[2])
	}
	r.add(letsIn, unix.SYS_READ, "gate", forkGate, address(&r.gateByte), 1)
	// It stands still until its child is the task, or is not: so what the child reports comes first.
	clone := cloneArguments(unix.CLONE_VFORK | uintptr(syscall.SIGCHLD))
	r.add(begets, unix.SYS_CLONE, "start", clone[0], clone[1])
	r.add(mustWork, unix.SYS_SETSID, "session")
	prefer, err := r.score(taskScore(), forkOthers)
	if err != nil {
		return err
	}
	r.list = append(r.list, prefer...)
	// The task's output is the task's, so that its end is seen. Its input is nothing.
	for fd := range uintptr(2) {
		r.addAfter(unix.SYS_DUP3, 0, 1+fd, 0)
	}
	r.addAfter(unix.SYS_CLOSE, forkGate)
	spare, err := r.score(sparedScore, forkGate) // the first number that is free again
	if err != nil {
		return err
	}
	r.after = append(r.after, spare...)
	r.addAfter(unix.SYS_WRITE, forkReport, address(&r.startedOf), 1)
	return nil
}
