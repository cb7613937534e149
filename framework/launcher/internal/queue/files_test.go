package queue

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func commandAfter(id offer.TaskID, after ...string) core.Task {
	task := offer.Task{ID: id, Name: "c", Command: &offer.Command{Value: "true"}, Resources: resource.Must("cpus:1")}
	return core.Task{Task: task, After: after}
}

func TestFiles_OutputsStayUntilTheirReaderHasEnded(t *testing.T) {
	outputs := offer.FileRef(fmt.Sprintf("meros-file:d-%016d-%064d-5-%032d", 0, 0, 0))
	result, err := json.Marshal(offer.StoredFiles{Outputs: outputs})
	require.NoError(t, err)

	for _, takeover := range []bool{false, true} {
		w := newWorld(t)
		w.cfg.KeepFor = time.Minute
		w.lead()
		reader := commandAfter("reader", "source", "other", "slow")
		reader.Task.Files = &offer.Files{Inputs: []offer.Input{{Path: "in", Job: "source"}}}
		w.must(Action{}, commandAfter("source"), commandAfter("other"), commandAfter("slow"), reader)
		if takeover {
			w.lead()
		}

		w.report("source", offer.Finished, result)
		w.report("other", offer.Finished, nil)
		w.settle()
		w.pass(time.Hour)
		require.Nil(t, w.q.jobs["other"], "nobody takes its outputs")
		require.NotNil(t, w.q.jobs["source"])

		w.report("slow", offer.Finished, nil)
		w.settle()
		require.Contains(t, w.running, reader.Task.ID)
		require.Equal(t, outputs, w.running["reader"].Files.Inputs[0].Ref)

		w.report("reader", offer.Finished, nil)
		w.settle()
		w.pass(time.Hour)
		require.Empty(t, w.q.jobs)
	}
}
