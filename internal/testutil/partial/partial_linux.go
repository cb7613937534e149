package partial

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/shopcluster"
	"github.com/meros-project/meros/internal/testutil/stall"
)

// Run plays the rows, one after another or side by side. It returns the figures of those that
// have passed, and the errors of the others.
func Run(ctx context.Context, rows []Row, sideBySide bool, printf func(format string, args ...any)) (figures []stall.Figure, err error) {
	claim, err := harness.Open()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, claim.Remove()) }()
	programs, err := shopcluster.Build(ctx, claim.Dir)
	if err != nil {
		return nil, err
	}
	began := time.Now()
	var labs []*lab
	var running sync.WaitGroup
	var turn sync.Mutex // a cluster's start takes the processor, which the others' timeouts would feel
	for _, row := range rows {
		turn.Lock()
		l := &lab{programs: programs, started: sync.OnceFunc(turn.Unlock), printf: func(format string, args ...any) {
			printf("%6.1fs  %s: %s", time.Since(began).Seconds(), row.Name, fmt.Sprintf(format, args...))
		}}
		labs = append(labs, l)
		running.Go(func() { l.play(ctx, row) })
		if !sideBySide {
			running.Wait()
		}
	}
	running.Wait()
	var listed []float64
	for i, l := range labs {
		if l.err != nil {
			err = errors.Join(err, fmt.Errorf("row %s: %w", rows[i].Name, l.err))
			continue
		}
		figures, listed = append(figures, stall.Figure{Key: rows[i].Key, Value: l.figure}), append(listed, l.listedAfter)
	}
	if len(listed) > 0 {
		figures = append(figures, stall.Figure{Key: stall.ProblemListed, Value: slices.Max(listed)})
	}
	return figures, err
}

// A Row is one fault. Its figure has the name Key, and should be at most Goal.
type Row struct {
	Name, Key string
	Goal      float64
	play      func(*lab) float64
}

// The longest rows come first.
var rows = []Row{
	{"gang-drain", "gang_drain_delay_s", 0, (*lab).gangSlaveIsDrained},
	{"black-hole", "black_hole_failed", 0, (*lab).slaveFailsEveryJob},
	{"hung-disk", "hung_disk_s", 45 * 1.1, (*lab).slaveDiskHangs}, // the launcher waits another tenth
	{"full-disk", "full_disk_failed", 0, (*lab).slaveDiskIsFull},
	{"cut-3-of-10", "cut_3_of_10_failed", 0, func(l *lab) float64 { return l.slavesAreCutOff(10) }},
	{"cut-3-of-3", "cut_3_of_3_failed", 0, func(l *lab) float64 { return l.slavesAreCutOff(3) }},
	{"gang-cut", "gang_cut_delay_s", 0, (*lab).gangSlaveIsCutOff},
	{"storage-stall", "storage_stall_s", 5, (*lab).mastersStorageStalls},
	{"deaf-leader", "deaf_leader_s", 15, (*lab).leaderHearsNoSlave},
	{"dead-host", "dead_host_s", 3, (*lab).hostDies},
	{"local-exit", "local_exit_s", 1, (*lab).instanceExitsWithoutLeader},
	{"leader-kill", "leader_kill_s", 0.3, (*lab).leaderIsKilled},
	{"link", stall.LinkSlowCalls, 0, (*lab).linkIsCut},
	{"leader-pause", "pause_elections", 0, (*lab).leaderIsPaused},
}

// Rows returns the named rows, or all if there are no names.
func Rows(names ...string) ([]Row, error) {
	var known []string
	var chosen []Row
	for _, row := range rows {
		known = append(known, row.Name)
		if len(names) == 0 || slices.Contains(names, row.Name) {
			chosen = append(chosen, row)
		}
	}
	for _, name := range names {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("row %.60q is unknown (allowed: %v)", name, known)
		}
	}
	return chosen, nil
}
