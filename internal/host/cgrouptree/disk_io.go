package cgrouptree

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/meros-project/meros/offer"
)

// ioController is enabled only once a container has disk limits, because it changes how the host
// accounts for all writes. Version 1's counterpart is not used: it misses buffered writes.
const ioController = "io"

// cgroupsDownTo returns the cgroups from a hierarchy's top down to a path in it.
func cgroupsDownTo(h *hierarchy, path string) []string {
	dirs := []string{h.mount}
	for name := range strings.SplitSeq(path, "/") {
		dirs = append(dirs, filepath.Join(dirs[len(dirs)-1], name))
	}
	return dirs
}

func listsIO(file string) bool {
	b, _ := os.ReadFile(file) // a missing file lists nothing
	return slices.Contains(strings.Fields(string(b)), ioController)
}

// DetectDiskIO says why this process could not limit tasks' disk traffic, or returns nil. Like
// [Detect], it changes nothing.
func DetectDiskIO() error {
	if err := Detect(); err != nil {
		return err
	}
	i, err := locate(Config{Slave: "detect"}, realKernel{})
	if err == nil && !i.canLimitDisks() {
		return errors.New("cgroup: cannot use the io and memory controllers of cgroup v2")
	}
	return err
}

// canLimitDisks reports whether the io controller could be enabled in Root. Buffered
// writes are charged through the memory controller, so both must be in version 2.
func (i *Isolator) canLimitDisks() bool {
	h := i.with(memory)
	if h == nil || h.version != 2 || !listsIO(filepath.Join(h.mount, "cgroup.controllers")) {
		return false
	}
	for _, dir := range cgroupsDownTo(h, i.cfg.Root) {
		control := filepath.Join(dir, "cgroup.subtree_control")
		if listsIO(control) {
			continue
		}
		f, err := os.OpenFile(control, os.O_WRONLY, 0)
		if errors.Is(err, fs.ErrNotExist) && dir != h.mount { // New creates it, and then owns it
			return true
		}
		if err != nil {
			return false
		}
		_ = f.Close() // nothing was written
	}
	return true
}

// limitDisks limits a container on every block device. Which of them are behind its sandbox, image
// and volumes cannot be told for all file systems.
func (i *Isolator) limitDisks(g group, limit offer.DiskIO) error {
	if !i.diskIO {
		return offer.Refuse(offer.ReasonUnsupported, "the container has disk limits, which need the io controller of cgroup v2")
	}
	dir, h := g.dir(memory)
	for _, parent := range cgroupsDownTo(h, filepath.Join(g.root(), g.path())) {
		if err := i.handDown(&hierarchy{version: 2, has: []string{ioController}}, parent); err != nil {
			return fmt.Errorf("enable the io controller: %w", err)
		}
	}
	var rates string
	if limit.Bandwidth > 0 {
		rates += fmt.Sprintf(" rbps=%[1]d wbps=%[1]d", uint64(limit.Bandwidth)*mebi)
	}
	if limit.IOPS > 0 {
		rates += fmt.Sprintf(" riops=%[1]d wiops=%[1]d", limit.IOPS)
	}
	disks, err := os.ReadDir("/sys/block")
	if err != nil {
		return fmt.Errorf("list the disks to limit: %w", err)
	}
	for _, disk := range disks {
		device, err := os.ReadFile(filepath.Join("/sys/block", disk.Name(), "dev"))
		if err != nil { // hidden, like a path of a multipath device, or just removed
			continue
		}
		err = i.kernel.write(filepath.Join(dir, "io.max"), strings.TrimSpace(string(device))+rates)
		if err != nil && !errors.Is(err, syscall.ENODEV) {
			return fmt.Errorf("limit disk %s: %w", disk.Name(), err)
		}
	}
	return nil
}
