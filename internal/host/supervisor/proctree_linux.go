package supervisor

import (
	"bytes"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/meros-project/meros/internal/base/procfs"
	"github.com/meros-project/meros/internal/base/proctree"
)

// listsChildren reports whether the kernel has CONFIG_PROC_CHILDREN, as most do.
var listsChildren = sync.OnceValue(func() bool {
	_, err := os.Lstat("/proc/thread-self/children")
	return err == nil
})

// inheritedChildren returns the children of a process's main thread, which inherits all orphans.
// It may return other children too.
func inheritedChildren(pid int) (pids []int) {
	if listsChildren() {
		return childrenOfThread(pid, strconv.Itoa(pid))
	}
	for _, id := range scanProcessTrees([]int{pid}) {
		if parent, err := proctree.Parent(id.PID); err == nil && parent.PID == pid {
			pids = append(pids, id.PID)
		}
	}
	return pids
}

func childrenOfThread(pid int, thread string) (pids []int) {
	list, _ := procfs.ReadFile("/proc/" + strconv.Itoa(pid) + "/task/" + thread + "/children")
	for field := range strings.FieldsSeq(string(list)) {
		if child, err := strconv.Atoi(field); err == nil {
			pids = append(pids, child)
		}
	}
	return pids
}

// processTrees returns the living processes among roots, and their descendants.
func processTrees(roots []int) (ids []proctree.ID) {
	if !listsChildren() {
		return scanProcessTrees(roots)
	}
	seen := map[int]bool{}
	for queue := slices.Clone(roots); len(queue) > 0; queue = queue[1:] {
		pid := queue[0]
		if seen[pid] {
			continue
		}
		seen[pid] = true
		if id, err := proctree.Identify(pid); err == nil {
			ids = append(ids, id)
		}
		threads, _ := os.ReadDir("/proc/" + strconv.Itoa(pid) + "/task")
		for _, thread := range threads {
			queue = append(queue, childrenOfThread(pid, thread.Name())...)
		}
	}
	return ids
}

// hasVariable reports whether a process was started with the environment entry NAME=value.
func hasVariable(pid int, entry string) bool {
	var environment []byte
	procfs.AsOwner(pid, func() { environment, _ = procfs.ReadFile("/proc/" + strconv.Itoa(pid) + "/environ") })
	return bytes.Contains(append([]byte{0}, environment...), []byte("\x00"+entry+"\x00"))
}

// livingThread returns a thread of a process: its main thread, unless that has exited alone.
func livingThread(of proctree.ID) proctree.ID {
	if of.Alive() {
		return of
	}
	threads, _ := os.ReadDir("/proc/" + strconv.Itoa(of.PID) + "/task")
	for _, thread := range threads {
		tid, _ := strconv.Atoi(thread.Name())
		if id, err := proctree.Identify(tid); err == nil {
			return id
		}
	}
	return of
}
