package serviceapi

import (
	"slices"

	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/offer/resource"
)

// SchedulerLabel returns the framework label by which a Marathon or a Chronos of any name is found.
// The kind is frameworknames.Marathon or frameworknames.Chronos.
func SchedulerLabel(kind string) resource.Label {
	return resource.Label{Key: "meros." + kind + "-api"}
}

// SchedulerKind returns the kind that a framework's labels announce, or "" if there is none.
func SchedulerKind(labels []resource.Label) string {
	for _, kind := range []string{frameworknames.Marathon, frameworknames.Chronos} {
		if slices.Contains(labels, SchedulerLabel(kind)) {
			return kind
		}
	}
	return ""
}
