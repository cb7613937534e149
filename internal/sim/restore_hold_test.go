package sim

import (
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
)

func holdCases() map[string]func(*lab) {
	onHold := func(m func(*lab) message.Message) func(*lab) {
		return func(l *lab) {
			record := registry.Hold{Resumed: []offer.FrameworkID{l.g.fid}}
			_ = l.r.m.state.PutItems(record.Change()) // a failure leaves the rule silent, which fails the test
			l.r.checkHold(m(l))
		}
	}
	return map[string]func(*lab){
		"H1 a launch on hold":   onHold(func(l *lab) message.Message { return l.launch("t") }),
		"H1 a kill on hold":     onHold(func(l *lab) message.Message { return &message.Kill{Framework: l.f.fid, Task: "t"} }),
		"H1 a shutdown on hold": onHold(func(*lab) message.Message { return &message.FrameworkShutdown{Framework: "f-99"} }),
		"H1 a drain on hold":    onHold(func(*lab) message.Message { return &message.Drain{Config: &offer.Drain{}} }),
	}
}
