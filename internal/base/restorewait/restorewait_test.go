package restorewait

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestLimit(t *testing.T) {
	for name, c := range map[string]struct {
		nodes             []bool
		started, deadline bool
		want              error
	}{
		"all wait":     {nodes: []bool{true, true}, want: errWaits},
		"before Run":   {},
		"another node": {nodes: []bool{true, false, true}},
		"started":      {nodes: []bool{true}, started: true},
		"deadline":     {nodes: []bool{true}, deadline: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			for i, waits := range c.nodes {
				Set(i, func() bool { return waits })
				defer Remove(i)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			if !c.deadline {
				ctx = t.Context()
			}
			ctx, stop := Limit(ctx, func() bool { return c.started })
			defer stop()
			time.Sleep(time.Minute)
			require.Equal(t, c.want, context.Cause(ctx), name)
		})
	}
}
