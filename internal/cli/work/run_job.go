package work

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/core/taskend"
	"github.com/meros-project/meros/internal/host/mpi"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

// runJob is the scheduler of `meros run`: a launcher with one task, a group of copies, or independent
// copies.
type runJob struct {
	*launcher.Launcher
	flags       *runFlags
	task        launcher.Task
	terminal    hangup
	hasSlaves   func(context.Context) bool
	masters     *client.Client
	interactive bool
	shared      *cmdutil.Fanout // the input of an interactive gang, or nil
	notices     io.Writer
	newOutput   func(stdout io.Writer, incomplete *atomic.Bool) taskOutput
	unwritten   <-chan error // has why the output cannot be written
	leader      func(context.Context) (address string)
	trouble     func(context.Context) (err error, lasting bool)

	stdout       io.Writer
	stdoutIsData bool // see takesData

	seenSlaves  bool // only for follow
	askedPolicy bool // likewise

	ended   chan struct{} // closed when the job has ended for good
	copying sync.WaitGroup

	mu        sync.Mutex
	joined    offer.FrameworkID // while the session is subscribed
	lastOffer string            // the last plain offer, for the notice
	id        string            // of the current attempt: its task or group
	members   []runMember
	ranks     map[offer.TaskID]int
	left      int           // members that have not ended
	launched  bool          // the current attempt
	killed    bool          // by this program
	killing   bool          // a slave has confirmed the kill
	cause     *offer.Status // the first end that was not a success
	failedAt  time.Time     // when cause was set
	failures  int           // of independent copies
	verdict   error         // the outcome of the first of them
}

// A runMember is one copy of the command in the current attempt.
type runMember struct {
	id             offer.TaskID
	attempt        int // counted from 1
	evictions      int // of all its attempts
	host           string
	output         taskOutput
	stdout         *attemptWriter    // nil unless stdoutIsData; the ranks of a gang share one
	incomplete     *atomic.Bool      // some output could not be read
	checked        offer.CheckResult // as last reported
	started, ended bool
	killing        bool // its slave has confirmed a kill
	late           bool // killed by this program for --max-time
	lost           bool // its slave is unreachable
	succeeded      bool
}

// start makes the launcher and submits the first attempt. The job queues later attempts itself,
// because the launcher would also repeat a command whose slave was lost.
func (j *runJob) start(role string) (err error) {
	j.ended = make(chan struct{})
	j.Launcher, err = launcher.New(launcher.Config{
		Core: core.Config{Roles: []string{role}, Gather: -1, MaxGroup: maxRunCount, Retry: launcher.Retry{Losses: launcher.Never},
			Unreachable: launcher.Unreachable{Replace: launcher.Wait}},
		OnOutcomes: j.onOutcomes,
	})
	if err != nil {
		return err
	}
	j.members, j.ranks, j.left = make([]runMember, j.flags.count), map[offer.TaskID]int{}, j.flags.count
	if !j.flags.separate {
		return j.submit()
	}
	for rank := 0; rank < len(j.members) && err == nil; rank++ {
		err = j.submitCopy(rank)
	}
	return err
}

// attemptID returns the ID for the next attempt of a copy, without its rank.
func (j *runJob) attemptID(rank int) string {
	if n := j.members[rank].attempt; n > 0 {
		return fmt.Sprint(j.task.Task.ID, ".", n+1)
	}
	return string(j.task.Task.ID)
}

// track begins the next attempt of a copy.
func (j *runJob) track(rank int, id offer.TaskID) {
	m := &j.members[rank]
	delete(j.ranks, m.id)
	*m, j.ranks[id] = runMember{id: id, attempt: m.attempt + 1, evictions: m.evictions, incomplete: new(atomic.Bool)}, rank

	stdout := j.stdout
	if j.stdoutIsData {
		m.stdout = &attemptWriter{out: j.stdout}
		if rank > 0 && j.flags.isGang() {
			m.stdout = j.members[0].stdout
		}
		stdout = m.stdout
	}
	m.output = j.newOutput(stdout, m.incomplete)
}

// outputIncomplete ignores attempts that were repeated: their slave may have left with their last lines.
func (j *runJob) outputIncomplete() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.ContainsFunc(j.members, func(m runMember) bool { return m.incomplete.Load() })
}

// submit queues an attempt of the whole job under new IDs.
func (j *runJob) submit() error {
	j.id, j.left, j.launched, j.cause = j.attemptID(0), len(j.members), false, nil
	if !j.flags.isGang() {
		t := j.flags.single(j.task)
		t.Task.ID = offer.TaskID(j.id)
		j.borrowFor(&t, 0)
		j.track(0, t.Task.ID)
		return j.Submit(t)
	}
	group := j.flags.gang(j.id, j.task)
	for rank := range group.Tasks {
		j.track(rank, group.Tasks[rank].Task.ID)
	}
	return j.SubmitGroup(group)
}

// submitCopy queues an attempt of one independent copy.
func (j *runJob) submitCopy(rank int) error {
	t := j.flags.copyOf(j.task, rank)
	t.Task.ID, t.Set = offer.TaskID(j.attemptID(rank)+"-"+strconv.Itoa(rank)), string(j.task.Task.ID)
	j.borrowFor(&t, rank)
	j.track(rank, t.Task.ID)
	return j.Submit(t)
}

// Subscribed implements framework.Scheduler.
func (j *runJob) Subscribed(ctx context.Context, s *framework.Session) error {
	j.mu.Lock()
	j.joined = s.ID()
	j.mu.Unlock()
	return j.Launcher.Subscribed(ctx, s)
}

// Offers implements framework.Scheduler.
func (j *runJob) Offers(ctx context.Context, s *framework.Session, offers []offer.Offer) error {
	if n := len(offers); n > 0 && offers[n-1].Demand == "" {
		j.mu.Lock()
		j.lastOffer = fmt.Sprintf("%s, on %s", offers[n-1].Resources, offers[n-1].Hostname)
		j.mu.Unlock()
	}
	return j.Launcher.Offers(ctx, s, offers)
}

// Disconnected implements framework.Disconnecter.
func (j *runJob) Disconnected(ctx context.Context, s *framework.Session) {
	j.mu.Lock()
	j.joined = ""
	j.mu.Unlock()
	j.noticef("lost the connection to the master, looking for the leader; the command keeps running")
	j.Launcher.Disconnected(ctx, s)
}

func (j *runJob) noticef(format string, args ...any) {
	cmdutil.PrintNotice(j.notices, format, args...)
}

// subject names a copy in a notice.
func (j *runJob) subject(task offer.TaskID) string {
	switch {
	case len(j.members) == 1:
		return "the command"
	case j.flags.separate:
		return fmt.Sprint("copy ", j.ranks[task])
	}
	return fmt.Sprint("rank ", j.ranks[task])
}

func (j *runJob) onOutcomes(l *launcher.Launcher, outcomes []launcher.Outcome, done func(error)) {
	defer done(nil)
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, o := range outcomes {
		rank, ours := j.ranks[o.Task]
		if !ours || o.Kind == launcher.Stranger || j.left == 0 {
			continue
		}
		m, st := &j.members[rank], o.Status
		st.TaskID = o.Task
		switch {
		case o.Kind == launcher.Launching:
			j.launched, m.host = true, o.Placed.Hostname
		case st.State == offer.Running:
			m.lost = false
			m.output.start(client.Task{ID: m.id, Framework: l.Session().ID(), Slave: o.Placed.Slave, SlaveAddress: o.Placed.Address})
			j.reportChecks(m, &st)
			if !m.started {
				m.started = true
				j.announcePorts(m.id, o.Placed)
				j.startClock(l.Session(), m)
			}
		case st.State == offer.Killing:
			j.killing, m.killing = true, true
		case st.State == offer.Unreachable:
			m.lost = true
			j.noticef("the slave has not answered since %s; %s may still run", st.UnreachableTime.Format(time.TimeOnly), j.subject(m.id))
			if j.flags.mpi && j.flags.isGang() && j.cause == nil { // the other ranks would wait for it for ever
				st.Message = fmt.Sprintf("its slave %s is unreachable, which ends the MPI job", m.host)
				j.cause, j.failedAt = &st, time.Now()
				_ = j.Kill(j.id, nil) // refused only if the attempt has just ended
			}
		case st.State.Terminal() && st.State != offer.Finished && !j.flags.separate && j.explainsMore(&st):
			j.cause, j.failedAt = &st, time.Now()
		}
		if !m.ended && (st.State.Terminal() || o.Kind == launcher.Ended) {
			m.ended, m.succeeded = true, st.State == offer.Finished
			j.copying.Go(m.output.finish)
		}
		if o.Kind != launcher.Ended || j.flags.separate && j.repeatCopy(rank, &st) {
			continue
		}
		if j.flags.headEnds && j.members[0].succeeded {
			j.cause = nil
		}
		j.left--
		if j.left == 0 && !j.requeue() {
			close(j.ended)
		}
	}
}

// explainsMore reports whether a status is a better cause of the job's end than the present one. The
// ranks of an MPI job fail when one of them is killed, and may report that first.
func (j *runJob) explainsMore(st *offer.Status) bool {
	return j.cause == nil || displaced(st) || j.flags.mpi && overLimit(st) && !overLimit(j.cause) && !displaced(j.cause)
}

// overLimit reports whether a task was ended for using too much.
func overLimit(st *offer.Status) bool {
	return st.Reason == offer.ReasonContainerLimitation || st.Reason == offer.ReasonContainerLimitationMemory ||
		st.Reason == offer.ReasonContainerLimitationDisk
}

func (j *runJob) reportChecks(m *runMember, st *offer.Status) {
	if st.Reason == offer.ReasonTaskHealthCheckStatusUpdated && st.Healthy != nil && !*st.Healthy {
		j.noticef("%s is unhealthy: %s", j.subject(m.id), cmdutil.OneLine(errors.New(st.Message)))
	}
	if st.Check == nil {
		return
	}
	if *st.Check != m.checked && (st.Check.Known || m.checked.Known) {
		j.noticef("the check of %s: %s", j.subject(m.id), st.Check)
	}
	m.checked = *st.Check
}

func displaced(st *offer.Status) bool { return taskend.Of(st).Displaced() }

// displacement says why a displaced task was ended.
func (j *runJob) displacement(st *offer.Status) string {
	if taskend.Of(st) == taskend.Drained {
		how := "drained"
		if phrase.Reclaimed.In(st.Message) {
			how = "reclaimed by its provider"
		} else if st.Reason == offer.ReasonShuttingDown {
			how = "stopped"
		}
		return fmt.Sprintf("slave %s (%s) is being %s", st.SlaveID, j.members[j.ranks[st.TaskID]].host, how)
	}
	return cmdutil.OneLine(errors.New(st.Message))
}

// interrupted reports whether an attempt never started or was displaced, so that another is due. A
// command that has started is not repeated if it may have consumed input.
func (j *runJob) interrupted(st *offer.Status) bool {
	if st == nil || j.killed || j.members[j.ranks[st.TaskID]].late {
		return false
	}
	inputIsWhole := !j.interactive || j.shared != nil && !j.shared.IsConsumed()
	return st.State == offer.Dropped || displaced(st) && inputIsWhole
}

// repeats reports whether another attempt follows. If so, no more of this one's output is written.
func (j *runJob) repeats(st *offer.Status) bool {
	return j.interrupted(st) && j.members[j.ranks[st.TaskID]].stdout.withdraw()
}

func (j *runJob) announceRepeat(st *offer.Status, what string) {
	j.members[j.ranks[st.TaskID]].countEviction(st)
	if st.State == offer.Dropped {
		j.noticef("not started (%s): waiting for another offer", st.Reason)
	} else {
		j.noticef("%s; %s is queued again and starts over", j.displacement(st), what)
	}
}

// requeue submits another attempt of the whole job if one is due.
func (j *runJob) requeue() bool {
	if !j.repeats(j.cause) {
		return false
	}
	j.announceRepeat(j.cause, "the command")
	if err := j.submit(); err != nil {
		j.cause = &offer.Status{TaskID: j.members[0].id, State: offer.Error, Message: err.Error()}
		return false
	}
	return true
}

// repeatCopy handles the end of an independent copy. It submits another attempt if one is due, and
// otherwise reports and counts a failure.
func (j *runJob) repeatCopy(rank int, st *offer.Status) bool {
	if j.repeats(st) {
		j.announceRepeat(st, j.subject(st.TaskID))
		err := j.submitCopy(rank)
		if err == nil {
			return true
		}
		st = &offer.Status{TaskID: j.members[rank].id, State: offer.Error, Message: err.Error()}
	}
	late := j.members[rank].late
	if st.State == offer.Finished && !late {
		return false
	}
	j.failures++
	err := error(cmdutil.ExitCode(1))
	if !j.killed {
		err = j.failure(st, late)
	}
	if !errors.As(err, new(cmdutil.ExitCode)) {
		j.noticef("%s", cmdutil.OneLine(err))
		err = cmdutil.ExitCode(1)
	}
	j.verdict = cmp.Or(j.verdict, err)
	return false
}

// kill ends the job for good.
func (j *runJob) kill() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.killed = true
	if !j.flags.separate {
		_ = j.Kill(j.id, nil) // refused only if the attempt has just ended
		return
	}
	for i := range j.members {
		if m := &j.members[i]; !m.ended {
			_ = j.Kill(string(m.id), nil)
		}
	}
}

// abandon gives up a gang that has failed, once only silent slaves keep it from ending.
func (j *runJob) abandon() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.cause == nil || j.left == 0 || j.interrupted(j.cause) {
		return false
	}
	// MPI ranks notice a dead host before the master does.
	overdue := j.flags.mpi && time.Since(j.failedAt) > killTimeout
	var hosts []string
	for i := range j.members {
		switch m := &j.members[i]; {
		case m.ended:
		case !m.lost && (m.killing || !overdue):
			return false
		case !slices.Contains(hosts, m.host):
			hosts = append(hosts, m.host)
		}
	}
	if len(hosts) == 0 {
		return false
	}
	j.noticef("no answer from %s; the ranks there are killed when their slave is back", strings.Join(hosts, ", "))
	j.left = 0
	return true
}

// outcome turns the job's end into an exit status.
func (j *runJob) outcome() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	late := slices.ContainsFunc(j.members, func(m runMember) bool { return m.late })
	switch {
	case j.flags.separate:
		if j.failures > 0 && !j.killed && len(j.members) > 1 {
			j.noticef("%d of %d copies failed", j.failures, len(j.members))
		}
		return j.verdict
	case j.cause != nil:
		return j.failure(j.cause, late)
	case late:
		return fmt.Errorf("killed after --max-time %v", j.flags.maxTime)
	}
	return nil
}

// failure says why a copy has ended, and returns its exit status if it has one.
func (j *runJob) failure(st *offer.Status, late bool) error {
	who := ""
	if len(j.members) > 1 {
		who = j.subject(st.TaskID) + ": "
	}
	if late {
		why := fmt.Sprintf("%skilled after --max-time %v", who, j.flags.maxTime)
		if st.Exit == nil || st.Exit.Success() {
			return errors.New(why)
		}
		j.noticef("%s", why)
		return statusOf(*st.Exit)
	}
	if j.interrupted(st) { // only its output has kept it from being repeated
		return fmt.Errorf("%s%s; the command is not repeated, because a pipe or a file already has part of its output. "+
			"To let it start over, append to a file with >>, or use meros submit --wait --stdout FILE -- COMMAND", who, j.displacement(st))
	}
	if st.Exit == nil || st.Exit.Success() { // also a command that exits 0 when its time limit stops it
		if j.flags.mpi && strings.Contains(st.Message, mpi.Program+": ") {
			return fmt.Errorf("%sthe slave on %s is of a release without --mpi", who, j.members[j.ranks[st.TaskID]].host)
		}
		return fmt.Errorf("%s%s: %s (%s)", who, st.State, st.Message, st.Reason)
	}
	// The exit status alone does not say why the slave has ended a command.
	message := cmdutil.OneLine(errors.New(st.Message))
	switch {
	case st.State == offer.Gone:
		j.noticef("%s%s: %s (%s)", who, st.State, message, st.Reason)
	case st.Reason == offer.ReasonMaxCompletionTimeReached && j.flags.maxTime == 0:
		j.noticef("%skilled at its role's time limit; see meros quota (%s)", who, st.Reason)
	case st.Reason == offer.ReasonMaxCompletionTimeReached:
		j.noticef("%skilled after --max-time %v (%s)", who, j.flags.maxTime, st.Reason)
	case overLimit(st), st.Reason == offer.ReasonTaskHealthCheckStatusUpdated:
		j.noticef("%s%s (%s)", who, message, st.Reason)
	case displaced(st):
		j.noticef("%s%s (%s)", who, j.displacement(st), st.Reason)
	case st.State == offer.Killed && !j.killed && phrase.KilledBy.Begins(message): // meros kill
		j.noticef("%s%s", who, message)
	case j.flags.mpi && !j.killed && st.Exit.Signal == 0: // its output names the rank
		j.noticef("the MPI job has failed: %s", st.Exit)
	case len(j.members) > 1 && !j.killed:
		j.noticef("%s%s", who, st.Exit)
	}
	return statusOf(*st.Exit)
}
