package main

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/internal/core/message"
)

// fleetUse makes light slaves report use. They do not if it is nil.
type fleetUse struct {
	report  atomic.Pointer[message.UseReport] // nil while they send none
	queries atomic.Int64
}

func (u *fleetUse) program() *message.Program {
	if u == nil {
		return nil
	}
	return &message.Program{Features: message.FeatureUse}
}

// pong has a report if one is due. A real slave samples every 5 s at most.
func (u *fleetUse) pong(sampled *time.Time) *message.Pong {
	round := time.Now().Truncate(5 * time.Second)
	if u == nil || !round.After(*sampled) {
		return &message.Pong{}
	}
	*sampled = round
	return &message.Pong{Use: u.report.Load()}
}

func (u *fleetUse) answer(q *message.UseQuery) *message.UseAnswer {
	u.queries.Add(1)
	return &message.UseAnswer{Seq: q.Seq, Containers: slices.Repeat([]message.ContainerUse{{Measured: true, Use: typicalUse()}}, len(q.Containers))}
}

func typicalUse() message.Use {
	return message.Use{Tasks: 1, MicroCPUs: 750_000, RequestedMicroCPUs: 1e6, Memory: 5 << 30, RequestedMemory: 8 << 30, Periods: 900, ThrottledPeriods: 20}
}
