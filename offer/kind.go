package offer

import (
	"slices"

	"github.com/meros-project/meros/offer/resource"
)

// KindLabel is the key of the label by which a controller says that it serves the kind of its own
// name. Under an access policy, only the principals for which that name is reserved may have it.
const KindLabel = "meros.kind"

// ServesKind reports whether the framework has KindLabel.
func (f *Framework) ServesKind() bool {
	return slices.ContainsFunc(f.Labels, func(l resource.Label) bool { return l.Key == KindLabel })
}
