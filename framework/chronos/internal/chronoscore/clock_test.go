package chronoscore

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Both states were stored 3 hours ahead. Without spans, as from an older release, any target may have run.
func TestUnserved_Fixture(t *testing.T) {
	for text, next := range map[string]time.Duration{
		`{"l":1772334000000,"us":[[0,1772330400000]]}`: time.Hour,
		`{"l":1772334000000}`:                          4 * time.Hour,
	} {
		stored := Stored{Job: Job{Name: "a", Schedule: &Schedule{Calendar: multiples(time.Hour), Count: Forever}}}
		require.NoError(t, json.Unmarshal([]byte(text), &stored.State))
		c := New(Config{})
		c.Step(epoch, Loaded{Jobs: []Stored{stored}}, nil)
		view, _ := c.Job("a")
		require.Equal(t, epoch.Add(next), Time(view.Next))
	}
}
