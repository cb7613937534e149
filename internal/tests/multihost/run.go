//go:build linux

package multihost

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/testutil/cronjudge"
	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/proc"
)

// run is the story: start, one fault after the other, a good end.
func (l *lab) run(ctx context.Context, report *Report) error {
	l.begun = time.Now() // building has taken its own time
	l.announce()
	for _, name := range nodeNames() {
		if err := l.processes[name].start(); err != nil {
			return err
		}
	}
	plan := NewPlan(l.cfg.Seed)
	l.recover(ctx, time.Now(), "at the beginning")
	if l.cfg.Cron {
		l.cron = newCrontab(l)
		l.cron.begin(ctx)
		retry.Sleep(ctx, cronCalm)
	}
	for ctx.Err() == nil && len(l.blamed()) == 0 {
		left := l.cfg.Time - time.Since(l.begun)
		if len(report.Results) == 0 {
			left = math.MaxInt64
		}
		f, fits := plan.Within(left)
		if !fits {
			break
		}
		if len(l.cfg.Kinds) > 0 && !slices.Contains(l.cfg.Kinds, f.Kind) {
			continue
		}
		if f.Nodes[0] == leader && f.Kind != Storm {
			f.Nodes = []string{l.leader()}
		}
		spared := l.cron != nil && l.cron.spares(f)
		began := time.Now()
		if err := l.suffer(ctx, f); err != nil {
			return fmt.Errorf("fault %v: %w", f, err)
		}
		healed := time.Now()
		l.recover(ctx, healed, "after fault "+strings.TrimSpace(f.String()))
		l.forgive()
		if l.cron != nil {
			l.cron.record(f, spared, began, healed)
			l.cron.collect(ctx)
		}
		report.Results = append(report.Results, Result{f, time.Since(healed)})
		if len(l.blamed()) == 0 {
			l.printf("    well again after %.1f s", time.Since(healed).Seconds())
		}
	}
	if ctx.Err() != nil {
		return ctx.Err() // nobody was given the time to be well again, and nobody is judged
	}
	if l.cron != nil {
		var err error
		if report.Cron, err = l.cron.finish(ctx); err != nil {
			return err
		}
	}
	if len(l.blamed()) == 0 && ctx.Err() == nil {
		l.farewell()
	}
	l.searchLogs()
	if report.Wrong = l.blamed(); len(report.Wrong) > 0 {
		l.explain()
	}
	return ctx.Err()
}

// announce prints the list, as far as it can be reached.
func (l *lab) announce() {
	how := "plain text"
	if l.tls() {
		how = "TLS"
	}
	l.printf("seed %d: %d masters, %d slaves, %d frameworks, %s; faults for %v, the beginning of the list:", l.cfg.Seed, masters, slaves, frameworks, how, l.cfg.Time)
	plan, holds := NewPlan(l.cfg.Seed), time.Duration(0)
	for range 48 {
		f, fits := plan.Within(l.cfg.Time - holds)
		if !fits && f.Number > 1 {
			break
		}
		holds += f.Hold + time.Second
		fmt.Fprintf(l.cfg.Out, "         %v\n", f)
	}
}

// recover waits until everything is well again, and compares the books.
func (l *lab) recover(ctx context.Context, since time.Time, when string) {
	var lacking string
	err := harness.Poll{Timeout: l.cfg.Bound, Pause: 250 * time.Millisecond}.Until(ctx, "all is well", func() bool {
		lacking = l.lacking(since)
		return lacking == "" || len(l.blamed()) > 0
	})
	if err != nil && ctx.Err() == nil {
		l.blame(fmt.Sprintf("not well again within %v %s: %s", l.cfg.Bound, when, lacking))
	}
	if err := l.audit(); err != nil {
		l.blame(err.Error())
	}
}

// lacking says what is not as it should be yet: one leader, all slaves, all tasks.
func (l *lab) lacking(since time.Time) string {
	leads, members, err := l.observer.masters(l.masterAddresses())
	if err != nil {
		return err.Error()
	}
	if len(members) != masters {
		return fmt.Sprintf("the leader knows %d masters", len(members))
	}
	states, err := l.observer.slaves(leads)
	if err != nil {
		return err.Error()
	}
	for _, s := range names("s", slaves) {
		if want := "connected slave(1)@" + l.address(s); states[s] != want {
			return fmt.Sprintf("slave %s is %q, not %q", s, states[s], want)
		}
	}
	notes, err := readJournal(l.path("journal"))
	if err != nil {
		return err.Error()
	}
	for _, name := range names("f", frameworks) {
		b, err := readBook(l.ledger(name))
		if err != nil {
			return err.Error()
		}
		if what := missing(name, b, notes, since); what != "" {
			return what
		}
	}
	if l.cron != nil {
		return l.cron.lacking()
	}
	return ""
}

func (l *lab) books() ([]*book, error) {
	var all []*book
	for _, name := range names("f", frameworks) {
		b, err := readBook(l.ledger(name))
		if err != nil {
			return nil, err
		}
		all = append(all, b)
	}
	return all, nil
}

func (l *lab) audit() error {
	before, err := readJournal(l.path("journal"))
	if err != nil {
		return err
	}
	books, err := l.books()
	if err != nil {
		return err
	}
	after, err := readJournal(l.path("journal"))
	if err != nil {
		return err
	}
	for _, w := range audit(before, books, after, l.troubles) {
		l.blame(w)
	}
	return nil
}

// farewell ends the frameworks, which must end their tasks, and then everybody else: nobody may need to be killed.
func (l *lab) farewell() {
	const patience = time.Minute
	l.together(names("f", frameworks), func(p *process) {
		if !p.stop(patience) {
			l.blame(p.name + " could not be torn down: " + p.lastLine())
		}
	})
	poll := harness.Poll{Timeout: patience, Pause: 100 * time.Millisecond}
	if err := poll.Until(context.Background(), "the tasks of the removed frameworks have ended", func() bool { return len(l.tasks()) == 0 }); err != nil {
		l.blame(err.Error())
	}
	l.together(append(names("s", slaves), names("m", masters)...), func(p *process) {
		if !p.stop(patience) {
			l.blame(p.name + " did not end when it was asked to: " + p.lastLine())
		}
	})
	if err := l.audit(); err != nil {
		l.blame(err.Error())
	}
}

func (l *lab) together(which []string, do func(*process)) {
	var all sync.WaitGroup
	for _, name := range which {
		all.Go(func() { do(l.processes[name]) })
	}
	all.Wait()
}

// tasks are the processes of tasks, which have the journal in their arguments.
func (l *lab) tasks() []int {
	return proc.Where(func(dir string) bool {
		args, _ := os.ReadFile(filepath.Join(dir, "cmdline"))
		return strings.HasPrefix(string(args), "sh\x00") && strings.Contains(string(args), l.path("journal"))
	})
}

// searchLogs looks for what no node may say.
func (l *lab) searchLogs() {
	for _, name := range nodeNames() {
		text, _ := os.ReadFile(l.path(name + ".log"))
		if found := cronjudge.Alarming(string(text)); found != "" {
			l.blame(fmt.Sprintf("%s says: %s", name, found))
		}
	}
}

// explain prints what everybody has said last, and keeps the rest if that is wanted. What is wrong comes after the logs: often only the end of
// a run's output is kept.
func (l *lab) explain() {
	fmt.Fprint(l.cfg.Out, l.claim.Logs())
	for _, w := range l.blamed() {
		l.printf("WRONG: %s", w)
	}
	if l.cfg.Keep == "" {
		return
	}
	err := os.MkdirAll(l.cfg.Keep, 0o755)
	for _, pattern := range []string{"*.log", "*.ledger", "journal/starts", "journal/ends"} {
		found, _ := filepath.Glob(l.path(pattern))
		for _, from := range found {
			var text []byte
			if text, err = os.ReadFile(from); err == nil {
				err = os.WriteFile(filepath.Join(l.cfg.Keep, filepath.Base(from)), text, 0o600)
			}
		}
	}
	l.printf("logs, ledgers and notes are in %s (%v)", l.cfg.Keep, err)
}

func (l *lab) count(report *Report) {
	books, err := l.books()
	if err != nil {
		return
	}
	report.Ends = map[string]int{}
	for _, b := range books {
		report.Tasks += len(b.order)
		for _, r := range b.order {
			report.Ends[told(r)]++
		}
	}
	if notes, err := readJournal(l.path("journal")); err == nil {
		report.Started = len(notes.starts)
	}
}
