//go:build integration

package pairs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/proc"
	"github.com/meros-project/meros/master/client"
)

// A work is a run in progress.
type work struct {
	run
	ctx    context.Context
	lab    *lab
	serial int
	id     string

	returned chan struct{} // closed when the way's start has returned, with startErr
	startErr error
	sleepers []int       // the processes of the last stage that was awaited
	listing  client.Task // set by awaitListed
}

var lastSerial atomic.Int64

func newWork(ctx context.Context, l *lab, r run) *work {
	serial := int(lastSerial.Add(1))
	return &work{run: r, ctx: ctx, lab: l, serial: serial, id: fmt.Sprintf("team-w%04d", serial), returned: make(chan struct{})}
}

func (w *work) dir() string { return filepath.Join(w.lab.dir, "work", w.id) }

// marker is a number of seconds for which only this work sleeps.
func (w *work) marker() string { return fmt.Sprintf("86400.%08d%05d", os.Getpid(), w.serial) }

func (w *work) expand(text string) string {
	var flags []string
	for _, o := range w.options {
		flags = append(flags, o.text(w.way.form))
	}
	text = strings.ReplaceAll(text, "{flags}", strings.Join(flags, " "))
	return w.lab.expand(strings.NewReplacer(
		"{id}", w.id,
		"{work}", w.dir(),
		"{marker}", w.marker(),
		"{task}", string(w.listing.ID),
		"{port}", fmt.Sprint(31100+w.serial%900), // above those that slaves assign
		"{vport}", fmt.Sprint(20001+w.serial),
	).Replace(text))
}

// shell runs a line as the cluster's user, and returns all of its output.
func (w *work) shell(line string) (string, error) {
	return w.lab.user.Shell(w.ctx, w.expand("cd {work}; exec 2>&1; "+line))
}

// start begins the work. The returned function removes it from the cluster.
func (w *work) start() (remove func(), err error) {
	definition := string(w.definition())
	err = writeFiles(w.dir(), map[string]string{
		"script":     w.script(),
		"definition": definition,
		"object":     string(must(json.Marshal(object{"kind": "once", "name": w.id, "spec": object{"task": definition}}))),
	})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(w.ctx)
	row := refusalOf(w.run)
	isRefused := row != nil && row.outcome == refused
	line := w.expand(fmt.Sprintf("cd {work}; exec >said 2>&1; refused=%t; %s", isRefused, w.way.start))
	go func() {
		defer close(w.returned)
		_, w.startErr = w.lab.user.Shell(ctx, line)
	}()
	return func() {
		_, _ = w.shell(w.way.stop) // it may have ended, or never have been accepted
		w.release()
		cancel()
		<-w.returned
	}, nil
}

func (w *work) hasReturned() bool {
	select {
	case <-w.returned:
		return true
	default:
		return false
	}
}

func (w *work) hasFailed() bool { return w.hasReturned() && w.startErr != nil }

// report returns what the user has been told, and can ask for.
func (w *work) report() string {
	out, _ := w.shell("cat said; " + w.way.explain + "; true")
	return out
}

// poll waits for a condition, more patiently as time goes by.
func poll(what string, holds func() bool) error { return pollFor(*timeout, what, holds) }

func pollFor(limit time.Duration, what string, holds func() bool) error {
	return harness.Poll{Timeout: limit, Pause: 100 * time.Millisecond, MaxPause: 2 * time.Second}.Until(context.Background(), what, holds)
}

func variableOf(pid int, name string) string {
	environment, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid))
	for entry := range strings.SplitSeq(string(environment), "\x00") {
		if value, ok := strings.CutPrefix(entry, name+"="); ok {
			return value
		}
	}
	return ""
}

// sleeping returns the processes in which the work's scripts are held.
func (w *work) sleeping() []int {
	want := "sleep\x00" + w.marker() + "\x00"
	return proc.Where(func(dir string) bool {
		arguments, _ := os.ReadFile(dir + "/cmdline")
		return string(arguments) == want
	})
}

func (w *work) hasReached(stage string) bool {
	w.sleepers = nil
	for _, pid := range w.sleeping() {
		if variableOf(pid, "PAIRS_STAGE") == stage {
			w.sleepers = append(w.sleepers, pid)
		}
	}
	return len(w.sleepers) >= max(w.way.copies, 1)
}

func (w *work) awaitStage(stage string) error {
	return poll("the script is "+stage, func() bool { return w.hasReached(stage) })
}

// release lets the scripts succeed.
func (w *work) release() {
	for _, pid := range w.sleeping() {
		_ = syscall.Kill(pid, syscall.SIGKILL) // it may just have ended
	}
}

// verify checks that the work runs, that each option has its effect, and that it ends properly.
func (w *work) verify() error {
	if err := w.verifyStart(); err != nil {
		return err
	}
	for _, o := range w.options {
		if o.end != nil {
			return blame(o, o.end(w))
		}
	}
	return w.verifySuccess()
}

// startLimit allows for the steps of a function, after each of which it may be started anew.
func (w *work) startLimit() time.Duration {
	steps := len(w.way.steps)
	for _, o := range w.options {
		if o.step != "" {
			steps++
		}
	}
	return *timeout + time.Duration(steps)*(*timeout/8)
}

func (w *work) verifyStart() error {
	if err := pollFor(w.startLimit(), "the script runs", func() bool { return w.hasReached("running") || w.hasFailed() }); err != nil {
		return err
	}
	if w.hasFailed() {
		return errors.New("it was refused or has failed")
	}
	return w.verifyRunning()
}

func (w *work) verifySuccess() error {
	if !w.way.endless {
		w.release()
	}
	if err := poll("its success is reported", w.hasReturned); err != nil {
		return err
	}
	if w.hasFailed() {
		return errors.New("it has run, but is reported as failed")
	}
	for _, o := range w.options {
		if o.after == "" {
			continue
		}
		if _, err := w.shell(o.after); err != nil {
			return blame(o, err)
		}
	}
	return nil
}

func (w *work) verifyRunning() error {
	for _, pid := range w.sleepers {
		if missing := variableOf(pid, "PAIRS_MISSING"); missing != "" {
			return errors.New("it runs without the effect of" + missing)
		}
	}
	if err := w.awaitListed(); err != nil {
		return err
	}
	var errs []error
	for _, o := range w.options {
		if o.outside != nil {
			errs = append(errs, blame(o, o.outside(w)))
		}
	}
	return errors.Join(errs...)
}

func blame(o *option, err error) error {
	if err != nil {
		return fmt.Errorf("%s: %w", o.name, err)
	}
	return nil
}

// verifyRefusal checks that the work does not run, and that the user is told the cause.
func (w *work) verifyRefusal(r *refusal) error {
	var runs, told bool
	err := poll(fmt.Sprintf("the user is told %q", r.says), func() bool {
		runs = w.hasReached("running")
		failed := w.hasFailed()
		if failed || r.outcome == waits {
			told = r.isSaidIn(w.report())
		}
		return runs || failed || told
	})
	switch {
	case err != nil:
		return err
	case runs:
		return fmt.Errorf("it runs, although the table of refusals says: %s", r.why)
	case r.outcome == waits && w.hasFailed():
		return errors.New("it has failed instead of waiting")
	case !told:
		return fmt.Errorf("it was refused without the cause %q", r.says)
	}
	return nil
}

// verifyWarning checks that the work runs, and that its launcher has named a field that it sets.
func (w *work) verifyWarning(r *refusal) error {
	if err := w.awaitStage("running"); err != nil {
		return err
	}
	log, err := os.ReadFile(filepath.Join(w.lab.dir, "node.log"))
	for _, found := range regexp.MustCompile(r.says).FindAllStringSubmatch(string(log), -1) {
		if t := w.task(); slices.Contains(fieldsSetIn(t.Task), found[1]) || slices.Contains(fieldsSetIn(t), found[1]) {
			return nil
		}
	}
	return errors.Join(err, errors.New("its launcher has logged no warning"))
}

// verifySlaveLacks checks that the user can see why the work runs without an effect.
func (w *work) verifySlaveLacks(what string) error {
	if err := w.awaitListed(); err != nil {
		return err
	}
	s, err := w.slave()
	if err == nil && !slices.Contains(s.Lacks, what) {
		return fmt.Errorf("its slave is said to lack %q, but not %s", s.Lacks, what)
	}
	return err
}
