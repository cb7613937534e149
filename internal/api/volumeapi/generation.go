package volumeapi

import (
	"cmp"
	"strconv"

	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/internal/base/frameworknames"
)

// compareGenerations sets the lineage, generation and standing of each volume of an app. Marathon
// judges the copies that it knows; the others show what their slaves have recorded.
func (sv *Survey) compareGenerations(sets []marathonapi.Volumes) {
	standings := map[string]Standing{}
	for _, set := range sets {
		for _, other := range set.Copies {
			standings[other.ID] = Standing(other.State)
			if other.State == "rival" {
				standings[other.ID], standings[set.ID] = Conflict, Conflict
			}
		}
	}

	for _, v := range sv.Volumes {
		v.Standing = standings[v.Task()]
		switch recorded, _ := strconv.Atoi(v.Label("meros.generation")); {
		case v.Set != nil && v.State != Deleting:
			v.Lineage, v.Generation = v.Set.Lineage, v.Set.Generation
		case recorded > 0:
			v.Lineage, v.Generation = v.Label("meros.lineage"), recorded
			if v.Label("meros.copy-state") != "" {
				v.Standing = cmp.Or(v.Standing, Unfinished)
			}
		case frameworknames.AppOfVolume(v.ID) != "" && v.Label("meros.copy-of") == "":
			v.Lineage, v.Generation = v.Task(), 1
		}
	}
}

// markMoved gives the reason "moved" to deleted entries of which a later generation is known. A slave
// does not learn why its volume is destroyed.
func (sv *Survey) markMoved(entries []*Entry) {
	type lineage struct{ role, task string }
	newest := map[lineage]int{}
	for _, v := range sv.Volumes {
		if key := (lineage{v.Role, v.Lineage}); v.Standing != Unfinished {
			newest[key] = max(newest[key], v.Generation)
		}
	}
	for _, e := range entries {
		task, generation := e.generation()
		key := lineage{e.Role, task}
		newest[key] = max(newest[key], generation)
	}

	for _, e := range entries {
		task, generation := e.generation()
		if e.Reason == Deleted && generation > 0 && generation < newest[lineage{e.Role, task}] {
			e.Reason = Moved
		}
	}
}

// generation returns zero for an unfinished copy, and for a volume that cannot move.
func (e *Entry) generation() (lineage string, generation int) {
	recorded, _ := strconv.Atoi(e.Labels["meros.generation"])
	switch {
	case frameworknames.AppOfVolume(e.Volume) == "" || e.Labels["meros.copy-state"] != "":
	case recorded > 0:
		return e.Labels["meros.lineage"], recorded
	case e.Labels["meros.copy-of"] == "":
		return (&Volume{ID: e.Volume}).Task(), 1
	}
	return "", 0
}
