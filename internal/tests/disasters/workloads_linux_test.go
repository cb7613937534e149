//go:build integration

package disasters

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// A workload is further work that a history may begin with. Every backup has it.
type workload interface {
	// check is a condition of settling, for the original and for a copy.
	check(s *site) *failure
	// finish uses what the original has kept, after the last step.
	finish(w *world)
}

// begin makes an action of a workload's constructor.
func begin(start func(w *world) workload) func(*world, int) bool {
	return func(w *world, _ int) bool {
		if len(w.backups.all) > 0 {
			return false
		}
		w.workloads = append(w.workloads, start(w))
		return true
	}
}

// submit queues a small job in the original. Its ID must begin with that site's name.
func (w *world) submit(id string, args ...string) {
	w.original.insist(append([]string{"submit", "--id", id, "--cpus", "0.1", "--mem", "16"}, args...)...)
	w.jobs.confirm(id)
}

// A jobRow is a line of meros batch list.
type jobRow struct {
	ID, State string
	Attempts  int
}

func (s *site) jobsNamed(name string) (rows []jobRow, f *failure) {
	f = s.read(&rows, "batch", "list", "--name", name, "--limit", "0")
	return rows, f
}

// With this --memory-budget a master keeps 2 MiB of large values in memory, and the rest in files.
const smallBudget = "64"

// A backlog is held jobs with more bytes of scripts than that. Each prints its script's checksum.
type backlog struct {
	output    string
	ids, sums []string
}

func startBacklog(w *world) workload {
	const jobs, randomTexts = 32, 3800 // just under the limit of 100 KiB each
	b := &backlog{output: w.sharedFile("backlog")}
	for i := range jobs {
		var script strings.Builder
		fmt.Fprintf(&script, "#!/bin/sh\nexec sha256sum <\"$0\" >>%s\n", b.output)
		for range randomTexts {
			script.WriteString(rand.Text())
		}
		path, id := w.newPath("script"), fmt.Sprint("original-backlog", i)
		w.write(path, script.String())
		w.submit(id, "--hold", path)
		b.ids = append(b.ids, id)
		b.sums = append(b.sums, fmt.Sprintf("%x", sha256.Sum256([]byte(script.String()))))
	}
	return b
}

func (b *backlog) check(s *site) *failure {
	expectsFiles := s.kind.usesRaft() // other masters need no disk
	for _, m := range s.masters {
		files, _ := filepath.Glob(filepath.Join(m.dir, "values", "*.values"))
		if hasFiles := len(files) > 0; hasFiles != expectsFiles {
			return unmet(ruleWork, "%s of the kind %s has %d files of cold values", m.name, s.kind, len(files))
		}
	}
	return nil
}

func (b *backlog) finish(w *world) {
	w.original.insist(append([]string{"batch", "release"}, b.ids...)...)
	w.await(func() *failure {
		printed, err := os.ReadFile(b.output)
		check(err)
		for i, sum := range b.sums {
			if !strings.Contains(string(printed), sum) {
				return unmet(ruleLost, "%s does not run with the script that it was given", b.ids[i])
			}
		}
		return nil
	})
}

// A loan is a job that can run only on what another leaves idle on the site's lender.
type loan struct{}

func startLoan(w *world) workload {
	s := w.original
	s.lender = s.newNode("slave")
	s.join(s.lender)
	lasting := []string{"--on", "hostname=" + s.lender.name, "--retries", "100", "--", "sleep", "1d"}
	w.submit("original-owner", append([]string{"--name", "loan", "--cpus", "1", "--mem", "256"}, lasting...)...)
	w.await(func() *failure { return checkRunning(s, "loan", 1) })
	w.submit("original-borrower", append([]string{"--name", "loan", "--borrow"}, lasting...)...)
	return loan{}
}

func checkRunning(s *site, name string, count int) *failure {
	rows, f := s.jobsNamed(name)
	if running := filter(rows, func(j jobRow) bool { return j.State == "running" }); f == nil && len(running) != count {
		return unmet(ruleWork, "%d of these jobs should run: %v", count, rows)
	}
	return f
}

// check expects each new leader to count the borrower as a loan, and only once.
func (loan) check(s *site) *failure {
	if s.lender == nil {
		return nil
	}
	type row struct {
		Lending struct{ Borrowed struct{ CPUs float64 } }
	}
	var top struct{ Rows []row }
	if f := s.read(&top, "top", "slaves"); f != nil {
		return f
	}
	if !slices.ContainsFunc(top.Rows, func(r row) bool { return r.Lending.Borrowed.CPUs == 0.1 }) {
		return unmet(ruleWork, "no slave lends 0.1 cpus: %+v", top.Rows)
	}
	return checkRunning(s, "loan", 2)
}

func (loan) finish(*world) {}

// placed are jobs that must remember where to run: one needs a runner that no slave has, and held
// arrays prefer a slave.
type placed struct{}

// One of these must run on that slave alone. Any of them may find it disconnected for a moment.
var preferringArrays = []string{"original-first", "original-second", "original-third"}

func startPlaced(w *world) workload {
	w.submit("original-runner", "--name", "runner", "--runner", "wasm", "--", "true")
	for _, id := range preferringArrays {
		w.submit(id, "--hold", "--array", "1-4", "--prefer", "hostname="+w.original.slaves[2].name,
			"--", "sh", "-c", "pwd >>"+w.sharedFile(id))
	}
	return placed{}
}

func (placed) check(s *site) *failure {
	rows, f := s.jobsNamed("runner")
	if f == nil && !slices.Equal(rows, []jobRow{{"original-runner", "waiting", 0}}) {
		return unmet(ruleLost, "%s should have a job that waits for its runner: %v", s.name, rows)
	}
	return f
}

func (placed) finish(w *world) {
	preferred := w.original.slaves[2]
	for _, id := range preferringArrays {
		w.original.insist("batch", "release", id)
		w.original.insist("batch", "wait", id)
		sandboxes, err := os.ReadFile(filepath.Join(w.dir, id))
		check(err)
		takesWork := preferred.running() && !preferred.drained
		if !takesWork || strings.Count(string(sandboxes), preferred.dir+"/") >= 4 {
			return
		}
		w.settle()
	}
	fail(ruleLost, "the jobs that prefer %s have run elsewhere", preferred.name)
}

// A pausedSchedule would call a function every second.
type pausedSchedule struct{ calls int } // from before the pause

const scheduleName = "original-report"

// sendToQueue is for what no command can submit.
func (w *world) sendToQueue(method, path, body string) {
	s := w.original
	token := strings.TrimSpace(s.insist("token", "create", "reporter", "--group", "operator").out)
	w.await(func() *failure {
		for _, m := range s.masters { // some may be down
			request, err := http.NewRequest(method, "https://"+m.address+"/service/meros-batch/v1/"+path, strings.NewReader(body))
			check(err)
			request.Header.Set("Authorization", "Bearer "+token)
			request.Header.Set("Content-Type", "application/json")
			if w.succeeds(request) {
				return nil
			}
		}
		return unmet(ruleStep, "no master accepts %s %s", method, path)
	})
}

func startPausedSchedule(w *world) workload {
	s := w.original
	w.sendToQueue(http.MethodPut, "periodic/"+scheduleName, `{"every": "1s", "job": {"function": "report"}}`)
	s.insist("batch", "schedules", "pause", scheduleName)
	var rows []jobRow
	w.await(func() (f *failure) {
		rows, f = s.jobsNamed("report")
		return f
	})
	return pausedSchedule{len(rows)}
}

func (p pausedSchedule) check(s *site) *failure {
	var schedules []struct{ Status struct{ Paused bool } }
	if f := s.read(&schedules, "batch", "schedules"); f != nil {
		return f
	}
	rows, f := s.jobsNamed("report")
	if isPaused := len(schedules) == 1 && schedules[0].Status.Paused; !isPaused || len(rows) > p.calls {
		return unmet(ruleLost, "%s should have a paused schedule with %d calls: %+v, %v", s.name, p.calls, schedules, rows)
	}
	return f
}

func (p pausedSchedule) finish(w *world) {
	w.original.insist("batch", "schedules", "resume", scheduleName)
	w.await(func() *failure {
		if rows, _ := w.original.jobsNamed("report"); len(rows) <= p.calls {
			return unmet(ruleWork, "a resumed schedule makes no calls")
		}
		return nil
	})
}

// A guarantee is of disk that a neighbour fills on every slave, beside the database's reservation.
// The job that each site must run to settle then needs a preemption.
type guarantee struct{}

func startGuarantee(w *world) workload {
	w.original.insist("quota", "research", "--guarantee", "disk:900", "--preempt")
	w.submit("original-neighbour", "--array", fmt.Sprint("1-", maxSlaves), "--disk", "900", "--retries", "100", "--", "sleep", "1d")
	w.jobs.probeFlags = []string{"--role", "research", "--disk", "900"}
	return guarantee{}
}

// check waits until the neighbour has taken the room back, so that the next step finds none.
func (guarantee) check(s *site) *failure {
	var tasks []struct{ ID, State string }
	if f := s.read(&tasks, "tasks"); f != nil {
		return f
	}
	var neighbours int
	for _, t := range tasks {
		if strings.HasPrefix(t.ID, "original-neighbour") && t.State == "TASK_RUNNING" {
			neighbours++
		}
	}
	if active, _ := s.runningSlaves(); s == s.w.original && neighbours < len(active) {
		return unmet(ruleWork, "an unused guarantee is not lent: %v", tasks)
	}
	return nil
}

func (guarantee) finish(*world) {}

// calls are a workflow that has taken one step, and waits for a signal. Its functions write to a ledger.
type calls struct {
	ledger  string
	charges int // before the first backup
}

const orderID = "original-order"

func startCalls(w *world) workload {
	c := calls{ledger: w.sharedFile("ledger")}
	w.sendToQueue(http.MethodPost, "jobs", fmt.Sprintf(`{"jobs": [{"id": %q, "function": "order", "input": %q, "retries": 100}]}`, orderID, c.ledger))
	w.jobs.confirm(orderID)
	c.await(w, "paid")
	c.charges = len(c.receipts("charged"))
	return c
}

func (c calls) receipts(event string) (list []string) {
	text, err := os.ReadFile(c.ledger)
	check(err)
	for line := range strings.Lines(string(text)) {
		if receipt, found := strings.CutPrefix(line, event); found {
			list = append(list, receipt)
		}
	}
	return list
}

func (c calls) await(w *world, event string) {
	w.await(func() *failure {
		if len(c.receipts(event)) == 0 {
			return unmet(ruleWork, "the order is not %s: %v", event, w.original.ask("batch", "show", orderID))
		}
		return nil
	})
}

func (c calls) check(*site) *failure {
	if charged := c.receipts("charged"); len(charged) > c.charges {
		fail(ruleLost, "a finished step has run again: %q", charged)
	}
	return nil
}

func (c calls) finish(w *world) {
	w.original.insist("batch", "send", orderID, "approval", "true")
	c.await(w, "shipped")
	c.check(w.original)
	if paid, shipped := c.receipts("paid")[0], c.receipts("shipped")[0]; paid != shipped {
		fail(ruleLost, "a step's result was %q, and is now %q", paid, shipped)
	}
}
