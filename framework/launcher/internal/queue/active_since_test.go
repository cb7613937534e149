package queue

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/offer"
)

func TestList_ActiveSince(t *testing.T) {
	w := newWorld(t)
	w.lead()
	array := function("array", "f", "")
	array.Array = &core.Array{Last: 1}
	w.must(Action{}, function("old", "f", ""), function("recent", "f", ""), array)
	finish := func(id offer.TaskID) {
		w.report(id, offer.Finished, nil)
		w.settle()
	}
	listed := func() (ids []string) {
		query := job.Query{ActiveSince: w.now, OldestFirst: true}
		for _, j := range w.must(Action{Admin: &Admin{Op: List, Query: query}}).Details.Jobs {
			ids = append(ids, j.ID)
		}
		return ids
	}

	finish("old")
	finish("array_0")
	w.pass(time.Minute)
	finish("recent")
	require.Equal(t, []string{"recent", "array", "array_0", "array_1"}, listed())

	w.pass(time.Minute)
	finish("array_1")
	require.Equal(t, []string{"array", "array_0", "array_1"}, listed())

	w.pass(time.Minute)
	require.Empty(t, listed())
}
