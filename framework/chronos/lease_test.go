package chronos

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestLease_Default(t *testing.T) {
	for _, tc := range []struct {
		job              Job
		configured, want time.Duration
	}{
		{job: Job{Schedule: "R//P1D"}, want: 10 * time.Minute},
		{job: Job{Schedule: "R//PT5M"}, want: 150 * time.Second},
		{job: Job{Schedule: "R//PT10S"}, want: 30 * time.Second},
		{job: Job{Schedule: "R1//PT10S"}, want: 10 * time.Minute},
		{job: Job{Schedule: "0,4 3 * * *"}, want: 2 * time.Minute},
		{job: Job{Schedule: "0 0 29 2 *"}, want: 10 * time.Minute},
		{job: Job{Parents: []string{"b"}}, want: 10 * time.Minute},
		{job: Job{Concurrent: true}},
		{job: Job{Lease: "PT5S"}, configured: time.Minute, want: 5 * time.Second},
		{configured: time.Minute, want: time.Minute},
		{configured: -1},
	} {
		c := &Chronos{cfg: Config{Lease: tc.configured}.withDefaults()}
		tc.job.Name, tc.job.Command = "a", "true"
		def, err := c.check(tc.job, time.Now())
		require.Nil(t, err)
		assert.Equal(t, tc.want, def.Lease, "%s", def.Spec)
	}
}
