package queue

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestPeriodic_StoredMalformedCronKeepsItsMeaning(t *testing.T) {
	w := newWorld(t)
	w.store["launcher/periodic/a"] = []byte(`{"Name":"a","Cron":"*-5 * * * *","Last":1767225600000000000}`)
	w.store["launcher/periodic/b"] = []byte(`{"Name":"b","Cron":"30, * * * *","Last":1767225600000000000}`)
	w.lead()
	list := w.q.schedules.list()
	require.Equal(t, w.start.Add(time.Minute), list[0].Next)
	require.Equal(t, w.start.Add(30*time.Minute), list[1].Next)

	for _, p := range list {
		require.ErrorContains(t, w.q.schedules.set(&p, nil, FromProgram), "allowed:")
	}
}
