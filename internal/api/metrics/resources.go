package metrics

import "github.com/meros-project/meros/offer/resource"

// mebibyte is what Mesos counts memory and disk in.
const mebibyte = 1 << 20

// Resources lists what there is of each kind that Mesos has figures of, and what is used and offered of it. Whose is "master" or "slave"; a slave
// does not know what is offered, which is nil then.
func Resources(whose string, total, used, offered resource.Quantities) []Figure {
	var out []Figure
	for _, kind := range []struct {
		name, own, unit, help string
		per                   float64
	}{
		{resource.CPUs, "cpus", "", "Processors", 1},
		{resource.GPUs, "gpus", "", "GPUs", 1},
		{resource.Mem, "memory", "_bytes", "Memory", mebibyte},
		{resource.Disk, "disk", "_bytes", "Disk", mebibyte},
	} {
		of := func(q resource.Quantities) float64 { return q.Get(kind.name).Float() }
		own := func(what string) string { return "meros_" + whose + "_" + kind.own + what + kind.unit }
		mesos := whose + "/" + kind.name
		out = append(out,
			Figure{Name: own(""), Help: kind.help + " that slaves have, in all.", Value: of(total) * kind.per},
			Figure{Name: own("_used"), Help: kind.help + " that tasks and their executors hold.", Value: of(used) * kind.per},
			Figure{Mesos: mesos + "_total", Value: of(total)}, Figure{Mesos: mesos + "_used", Value: of(used)})
		if offered != nil || whose == "master" {
			out = append(out, Figure{Name: own("_offered"), Help: kind.help + " that frameworks are offered just now.", Value: of(offered) * kind.per})
		}
		percent := 0.0 // Mesos' name for a share from 0 to 1
		if t := of(total); t > 0 {
			percent = of(used) / t
		}
		out = append(out, Figure{Mesos: mesos + "_percent", Value: percent})
	}
	return out
}
