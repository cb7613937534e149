package top

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/offer"
)

func TestJob_HasAttemptsAndArrayMembers(t *testing.T) {
	j := NewJob([]string{"fit-1", "v1.2"})
	for _, id := range []offer.TaskID{"fit-1", "fit-1.2", "fit-1_30", "fit-1_30.2", "v1.2", "v1.2.3", "v1.2_0"} {
		assert.True(t, j.has(id), id)
	}
	for _, id := range []offer.TaskID{"fit-10", "fit-1_", "fit-1_x", "fit", "v1.3"} {
		assert.False(t, j.has(id), id)
	}
}
