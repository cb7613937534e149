package console_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/internal/api/console"
)

func TestRoutes_EachHasARowOfCallers(t *testing.T) {
	rows := routeRows("")
	for route := range console.Handlers() {
		assert.True(t, slices.ContainsFunc(rows, func(r routeRow) bool { return r.route == route }), "%s has no row", route)
	}
}
