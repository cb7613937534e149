package fieldname

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestSuggest(t *testing.T) {
	known := []string{"id", "mem", "port", "ports", "portDefinitions", "schedule"}
	for name, want := range map[string]string{"ID": "id", "shedule": "schedule", "schedules": "schedule", "scheduel": "schedule",
		"skhedule": "schedule", "portDefinition": "portDefinitions"} {
		assert.Equal(t, want, Suggest(name, known))
		assert.True(t, IsNearMiss(name, want), name)
	}
	for name, want := range map[string]string{"memory": "mem", "sched": "schedule", "ip": "", "ids": "", "": "", "shedul": "", "colour": ""} {
		assert.Equal(t, want, Suggest(name, known))
		assert.False(t, name != "" && IsNearMiss(name, want), name)
	}
}

func FuzzIsNearMiss(f *testing.F) {
	f.Add("İab", "iab")
	f.Add("abc", "abcd")
	f.Fuzz(func(t *testing.T, a, b string) { assert.Equal(t, IsNearMiss(a, b), IsNearMiss(b, a)) })
}
