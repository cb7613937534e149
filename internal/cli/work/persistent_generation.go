package work

import (
	"cmp"
	"strconv"

	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/offer/access"
)

// compareGenerations sets the lineage, generation and standing of each volume of an app. Marathon
// judges the copies that it knows; the others show what their slaves have recorded.
func (inv *volumeList) compareGenerations(sets []marathonapi.Volumes) {
	standings := map[string]string{}
	for _, set := range sets {
		for _, other := range set.Copies {
			standings[other.ID] = other.State
			if other.State == "rival" {
				standings[other.ID], standings[set.ID] = "conflict", "conflict"
			}
		}
	}
	for _, v := range inv.volumes {
		v.Standing = standings[v.task()]
		switch recorded, _ := strconv.Atoi(v.label("meros.generation")); {
		case v.set != nil && v.State != "deleting":
			v.Lineage, v.Generation = v.set.Lineage, v.set.Generation
		case recorded > 0:
			v.Lineage, v.Generation = v.label("meros.lineage"), recorded
			if v.label("meros.copy-state") != "" {
				v.Standing = cmp.Or(v.Standing, "unfinished")
			}
		case access.AppOfVolume(v.ID) != "" && v.label("meros.copy-of") == "":
			v.Lineage, v.Generation = v.task(), 1
		}
	}
}

// markMoved gives the reason "moved" to deleted entries of which a later generation is known. A slave
// does not learn why its volume is destroyed.
func (inv *volumeList) markMoved(entries []*trashEntry) {
	type lineage struct{ role, task string }
	newest := map[lineage]int{}
	for _, v := range inv.volumes {
		if key := (lineage{v.Role, v.Lineage}); v.Standing != "unfinished" {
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
		if e.Reason == "deleted" && generation > 0 && generation < newest[lineage{e.Role, task}] {
			e.Reason = "moved"
		}
	}
}

// generation returns zero for an unfinished copy, and for a volume that cannot move.
func (e *trashEntry) generation() (lineage string, generation int) {
	recorded, _ := strconv.Atoi(e.Labels["meros.generation"])
	switch {
	case access.AppOfVolume(e.Volume) == "" || e.Labels["meros.copy-state"] != "":
	case recorded > 0:
		return e.Labels["meros.lineage"], recorded
	case e.Labels["meros.copy-of"] == "":
		return (&volume{ID: e.Volume}).task(), 1
	}
	return "", 0
}

func (v *volume) describeGeneration() string {
	text := "-"
	if v.Generation > 0 {
		text = strconv.Itoa(v.Generation)
	}
	if v.Standing != "" {
		text += "," + v.Standing
	}
	return text
}
