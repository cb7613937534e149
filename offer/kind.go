package offer

import (
	"slices"

	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/offer/resource"
)

// ServesKind reports whether the framework is a controller that serves the kind of its own name.
func (f *Framework) ServesKind() bool {
	return slices.ContainsFunc(f.Labels, func(l resource.Label) bool { return l.Key == frameworknames.KindLabel })
}
