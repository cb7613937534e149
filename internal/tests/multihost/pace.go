//go:build linux

package multihost

import (
	"context"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/testutil/cronjudge"
)

// A pace shows how late anything begins on this machine: again and again a plain timer rings and starts a program as the cron's jobs are, which tells the
// time.
type pace struct {
	stop func()
	done chan struct{}

	mu   sync.Mutex
	told []cronjudge.Pace
	err  error // of a program that could not be started
}

// paceEvery is about how often the cron's jobs are due, so that as many of both meet a moment in which the machine stands still.
const paceEvery = 400 * time.Millisecond

// begin measures until finish, or until ctx ends. Times count from begun.
func (p *pace) begin(ctx context.Context, begun time.Time) {
	ctx, p.stop = context.WithCancel(ctx)
	p.done = make(chan struct{})
	go func() {
		defer close(p.done)
		var all sync.WaitGroup
		defer all.Wait()
		for due := time.Now().Add(paceEvery); ; due = due.Add(paceEvery) {
			if retry.Sleep(ctx, time.Until(due)); ctx.Err() != nil {
				return
			}
			all.Go(func() { p.tell(due, begun) })
		}
	}()
}

func (p *pace) tell(due, begun time.Time) {
	at, err := startBare()
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil {
		p.err = fmt.Errorf("a bare program: %w", err)
		return
	}
	p.told = append(p.told, cronjudge.Pace{Due: due.Sub(begun), Began: at.Sub(begun)})
}

func (p *pace) finish() ([]cronjudge.Pace, error) {
	p.stop()
	<-p.done
	return p.told, p.err
}

// startBare starts a program and returns when it began.
func startBare() (time.Time, error) {
	out, err := exec.Command("bash", "-c", `echo "$EPOCHREALTIME"`).Output()
	if err != nil {
		return time.Time{}, err
	}
	seconds, err := strconv.ParseFloat(strings.TrimSpace(string(out)), 64)
	return time.UnixMicro(int64(seconds * 1e6)), err
}
