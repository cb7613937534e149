package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/offer"
)

// memory measures what one more running task of each kind takes, as the slope between two numbers of
// tasks on a slave of their own. mib_per_task is that of the most expensive kind.
func (o *startsOptions) memory(ctx context.Context, r *report) error {
	sleep, err := exec.LookPath("sleep")
	if err != nil {
		return err
	}
	var worstTask, worstSupervisor float64
	var kernelSlopes []float64
	for _, kind := range []string{"plain", "without checkpointing", "with a lease", "with an image"} {
		if kind == "with an image" && !imagesWork() {
			continue
		}
		err := withRig(ctx, r, 2*o.running, kind == "without checkpointing", func(rig *startsRig) (err error) {
			rig.set(func() {
				rig.program, rig.arguments, rig.stays = sleep, []string{"sleep", "1000"}, true
				switch kind {
				case "with a lease":
					rig.lease = time.Hour
				case "with an image":
					rig.image, err = &offer.Image{Reference: "layout:" + rig.layout}, writeProgramImage(rig.layout, sleep)
				}
			})
			if err != nil {
				return err
			}
			var all, supervisors, kernel [2]float64
			for i := range 2 {
				if _, err := rig.batch(ctx, rig.done, o.running, o.parallel); err != nil {
					return err
				}
				if all[i], supervisors[i], err = rig.memory(); err != nil {
					return err
				}
				kernel[i] = kernelMemory()
			}

			slope := func(bytes [2]float64) float64 { return (bytes[1] - bytes[0]) / float64(o.running<<20) }
			r.say("from %d to %d tasks %s: %.2f MiB each, of which %.2f are supervisors, and %.2f more in the kernel",
				o.running, 2*o.running, kind, slope(all), slope(supervisors), slope(kernel))
			worstTask, worstSupervisor = max(worstTask, slope(all)), max(worstSupervisor, slope(supervisors))
			kernelSlopes = append(kernelSlopes, slope(kernel))
			return nil
		})
		if err != nil {
			return err
		}
	}
	r.set("mib_per_task", worstTask)
	r.set("supervisor_mib", worstSupervisor)
	r.set("kernel_mib_per_task", median(kernelSlopes))
	return nil
}

// kernelMemory returns the bytes of the kernel's own objects. They are the whole machine's, so it must
// be otherwise idle.
func kernelMemory() (bytes float64) {
	text, _ := os.ReadFile("/proc/meminfo")
	for line := range strings.Lines(string(text)) {
		var name string
		var kilobytes float64
		_, _ = fmt.Sscan(line, &name, &kilobytes)
		if slices.Contains([]string{"Slab:", "KernelStack:", "PageTables:", "Percpu:"}, name) {
			bytes += kilobytes * 1024
		}
	}
	return bytes
}

// memory returns the proportional set size, in bytes, of the supervisors with everything below
// them, and of the supervisors alone.
func (rig *startsRig) memory() (all, supervisors float64, err error) {
	parents := map[proctree.ID]bool{}
	for _, pid := range rig.pids.Range {
		parent, err := proctree.Parent(pid.(int))
		if err != nil {
			return 0, 0, err
		}
		parents[parent] = true
	}
	table := proctree.Processes()
	for parent := range parents {
		for _, p := range append(table.Descendants(parent), parent) {
			use, err := memoryOf(p.PID)
			if err != nil {
				return 0, 0, err
			}
			all += float64(use.share)
			if p == parent {
				supervisors += float64(use.share)
			}
		}
	}
	return all, supervisors, nil
}
