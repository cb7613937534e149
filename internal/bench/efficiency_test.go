//go:build integration

package main

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestEfficiency_LongerJobsGetMoreOfTheSlots(t *testing.T) {
	f := figures(t, "jobs/efficiency", "-jobs", "8")
	for _, load := range []string{"alone", "busy", "capped"} {
		assert.Less(t, f[load+"_10ms_percent"], 100*10/19.0, "three flushes of 3 ms lie between two jobs")
		assert.Less(t, f[load+"_10ms_percent"], f[load+"_100ms_percent"])
		assert.Less(t, f[load+"_100ms_percent"], f[load+"_1s_percent"])
		assert.Positive(t, f[load+"_commits"])
	}
}
