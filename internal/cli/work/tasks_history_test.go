package work

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTasksRefusesBadFilters(t *testing.T) {
	for want, f := range map[string]tasksFlags{
		"must be an age such as":     {since: "yesterday", limit: 1},
		"must not be before --since": {since: "1h", until: "2h", limit: 1},
		"must be a final state":      {failed: true, state: "running", limit: 1},
		"must be from 1 to":          {},
	} {
		_, err := f.filter(time.Now())
		require.ErrorContains(t, err, want)
	}
}
