package demandid

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/offer"
)

func TestTask_ReadsWhatNewWrites(t *testing.T) {
	assert.EqualValues(t, "train#1a", New("train", 46), "pools store this form")
	for _, task := range []offer.TaskID{"train", "a#b", "a#", "#", "a#1#2"} {
		assert.Equal(t, task, Task(New(task, 46)))
	}
}

func TestTask_IsEmptyForOtherForms(t *testing.T) {
	for _, id := range []offer.DemandID{"", "train", "request-1f", "a#b-c"} {
		assert.Empty(t, Task(id), id)
	}
}
