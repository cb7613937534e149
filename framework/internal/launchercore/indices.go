package launchercore

import (
	"fmt"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/fielderr"
)

// maxIndicesText is the longest Array.Indices, in bytes.
const maxIndicesText = 8 << 10

func validateIndices(a *core.Array, path string) error {
	switch {
	case a.Indices == "":
	case a.First != 0 || a.Last != 0 || a.Step != 0:
		return invalidField(path+".Indices", fielderr.Quote(a.Indices), "must be empty together with First, Last or Step")
	case len(a.Indices) > maxIndicesText || a.Ranges() == nil:
		return invalidField(path+".Indices", fielderr.Quote(a.Indices),
			fmt.Sprintf("must be indexes and ranges in ascending order, as in 1,3,10-20:2, of at most %d bytes", maxIndicesText))
	}
	return nil
}
