package planner

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMerge_GivesEachTaskAPlaceOfItsOwn(t *testing.T) {
	m := newMerge([]stream{{5, 1.0 / 7}, {0, 1.0 / 7}, {9, 3.0 / 7}, {2, 1.0 / 7}, {4, 1.0 / 7}})
	var places []int
	for i, s := range m.streams {
		for offset := range s.tasks {
			places = append(places, m.ahead(i, offset))
		}
	}
	require.Equal(t, []int{0, 6, 12, 17, 19}, places[:5])
	slices.Sort(places)
	for i, place := range places {
		require.Equal(t, i, place)
	}
}
