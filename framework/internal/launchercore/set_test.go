package launchercore

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestCountsAreThoseOfAMapWhetherFewOrMany(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var c counts
		want := map[string]int{}
		names := rapid.IntRange(1, 3*smallCounts).Draw(t, "names")
		for range rapid.IntRange(0, 200).Draw(t, "steps") {
			name := fmt.Sprint("n", rapid.IntRange(0, names-1).Draw(t, "name"))
			i := c.at(name)
			if n := rapid.IntRange(0, 3).Draw(t, "n"); n == 0 {
				c.drop(i)
				delete(want, name)
			} else {
				c.list[i].n += n
				want[name] += n
			}
			require.Len(t, c.list, len(want))
		}
		for i := range names {
			name := fmt.Sprint("n", i)
			require.Equal(t, want[name], c.of(name), name)
		}
	})
}
