package dirtree

import (
	"context"
	"errors"
	"time"
)

// Why a directory cannot be measured with bounded work.
var (
	ErrDeep = errors.New("directories are nested more than 256 deep")
	ErrMany = errors.New("too many files")
)

// A Pace keeps looks from taking more than half a processor together: they go on by turns, and
// between two turns nobody looks for as long as the last ones have taken.
type Pace struct {
	turn chan struct{}
	owed time.Duration // by the scan that has the turn
}

// worth is the shortest pause for which a timer is not dearer than what it saves.
const worth = time.Millisecond

// NewPace returns a Pace for scans that share half a processor.
func NewPace() *Pace { return &Pace{turn: make(chan struct{}, 1)} }

func (p *Pace) take(ctx context.Context) (time.Time, error) {
	if ctx.Err() != nil {
		return time.Time{}, ctx.Err()
	}
	select {
	case p.turn <- struct{}{}:
		return time.Now(), nil
	case <-ctx.Done():
		return time.Time{}, ctx.Err()
	}
}

func (p *Pace) give(since time.Time) {
	p.owed += time.Since(since)
	if p.owed < worth {
		<-p.turn
		return
	}
	pause := p.owed
	p.owed = 0
	time.AfterFunc(pause, func() { <-p.turn })
}
