package marathoncore

import (
	"cmp"
	"slices"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/marathon/spec"
)

// constrainedFields returns the fields of the constraints that have one of the operators.
func constrainedFields(def *spec.App, ops ...core.Operator) (fields []string) {
	if def == nil {
		return nil
	}
	for _, k := range def.Rules() {
		if slices.Contains(ops, k.Op) {
			fields = append(fields, k.Field)
		}
	}
	return fields
}

// A cell has the instances whose slaves agree in all constrained fields.
type cell struct {
	ranks  []int  // of its instances, ascending
	counts []*int // for each field, how many instances of all cells have its value
}

func (k *cell) crowding() (sum int) {
	for _, n := range k.counts {
		sum += *n
	}
	return sum
}

// cellsOf divides the placed instances into cells. A rank is an index into all.
func cellsOf(all []*instance, fields []string) (cells []*cell) {
	byValues, counts := map[string]*cell{}, map[[2]string]*int{}
	for rank, i := range all {
		if !i.placed() {
			continue
		}
		key, k := "", &cell{}
		for _, field := range fields {
			value := [2]string{field, i.fieldValue(field)}
			if counts[value] == nil {
				counts[value] = new(int)
			}
			*counts[value]++
			k.counts = append(k.counts, counts[value])
			key += value[1] + "\x00"
		}
		if byValues[key] == nil {
			byValues[key], cells = k, append(cells, k)
		}
		byValues[key].ranks = append(byValues[key].ranks, rank)
	}
	return cells
}

// mostCrowded picks n instances so that the rest stay spread over the values of the fields: first
// those without a place, then one at a time from the most crowded cell. The order of all breaks ties.
func mostCrowded(all []*instance, n int, fields []string) []*instance {
	if len(fields) == 0 {
		return all[:n]
	}
	victims := slices.DeleteFunc(slices.Clone(all), (*instance).placed)
	for cells := cellsOf(all, fields); len(victims) < n; {
		k := slices.MaxFunc(cells, func(x, y *cell) int {
			return cmp.Or(x.crowding()-y.crowding(), y.ranks[0]-x.ranks[0])
		})
		victims = append(victims, all[k.ranks[0]])
		k.ranks = k.ranks[1:]
		for _, count := range k.counts {
			*count--
		}
		if len(k.ranks) == 0 {
			cells = slices.DeleteFunc(cells, func(other *cell) bool { return other == k })
		}
	}
	return victims[:n]
}

// spareThinGroups picks n of the instances that an upgrade replaces. Those that are down or drained go
// first, in their order, and then those of the most crowded groups.
func spareThinGroups(all []*instance, n int, fields []string) []*instance {
	var cheap, serving []*instance
	for _, i := range all {
		if i.class&(available|evacuating) == available {
			serving = append(serving, i)
		} else {
			cheap = append(cheap, i)
		}
	}
	if n <= len(cheap) {
		return cheap[:n]
	}
	return append(cheap, mostCrowded(serving, n-len(cheap), fields)...)
}

// fieldValue returns the value of a constraint's field on the instance's slave.
func (i *instance) fieldValue(field string) string {
	switch field {
	case "hostname", "@hostname":
		return i.at.Hostname
	case "@region":
		return i.at.Domain.Region
	case "@zone":
		return i.at.Domain.Zone
	}
	for n := range i.at.Attributes {
		if i.at.Attributes[n].Name == field {
			return i.at.Attributes[n].String()
		}
	}
	return ""
}
