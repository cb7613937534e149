package launchercore

import (
	"fmt"
	"time"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/offer"
)

// A durable queue gives a function its checkpoint and the answers to its waits. For a task without
// a queue, such as a controller's, the core keeps the checkpoint and serves sleeps. Children and
// signals need the queue.

// keepCheckpoint records the checkpoint of an attempt that has ended. After a success, the function
// starts afresh if it is restarted.
func (u *unit) keepCheckpoint() {
	if u.gated || u.group {
		return
	}
	if u.cause == nil {
		u.carried = nil
	}
	if r := u.cause.report(); r != nil && r.Progress != nil && len(r.Progress.Checkpoint) > 0 {
		u.ensureCarried().Checkpoint = r.Progress.Checkpoint
	}
}

func (u *unit) ensureCarried() *envelope.Attempt {
	if u.carried == nil {
		u.carried = &envelope.Attempt{Job: u.id}
	}
	return u.carried
}

// isSleep reports whether a suspended function waits for a time, and for nothing else.
func isSleep(r *envelope.Report) bool {
	if r.Wait == nil || r.Wait.Validate() != nil {
		return false
	}
	hasChildren := len(r.Batch) > 0 || len(r.Wait.Any) > 0
	return !hasChildren && r.Wait.Signal == ""
}

// decideSleep is decideRetry for a suspended function that no queue will resume.
func (c *Core) decideSleep(u *unit, r *envelope.Report) (again bool, until time.Time, why string) {
	switch {
	case r.Workflow:
		why = "a task.Workflow needs a launcher with a store, and cannot be in a group; define the function with task.Func"
	case u.group:
		why = "a function in a group cannot sleep, wait for a signal or start children"
	case !isSleep(r):
		why = "children and signals need a launcher with a store (allowed here: task.Sleep)"
	case len(u.ensureCarried().Answers) >= envelope.MaxWaits:
		why = fmt.Sprintf("it sleeps too often (allowed: at most %d times); return task.RetryAfter to poll without end", envelope.MaxWaits)
	default:
		answer, end := answerSleep(r.Wait, c.now)
		u.carried.Answers = append(u.carried.Answers, answer)
		u.carried.UniqueIDs = r.UniqueIDs
		u.asleep = true
		return true, end, "it sleeps"
	}
	u.failures++
	u.carried = nil
	st := u.cause.status
	st.State = offer.Failed
	st.Message = why
	st.Data = envelope.Report{Kind: envelope.Error, Text: why, Permanent: true}.Encode()
	return false, time.Time{}, why
}

// answerSleep returns how and when a sleep that begins now ends. The deadline of its context may come first.
func answerSleep(w *envelope.Wait, now time.Time) (answer envelope.Answer, end time.Time) {
	answer = envelope.Answer{ID: w.ID, Due: w.Deadline.Resolve(now.UnixNano())}
	left := time.Duration(answer.Due - now.UnixNano())
	if w.Deadline == nil || left >= w.For {
		return answer, now.Add(w.For)
	}

	answer.Signal = envelope.Expired
	return answer, now.Add(max(left, 0))
}

// wake ends a unit's sleep, and has its next attempt get what the earlier ones have left.
func (u *unit) wake() {
	u.asleep = false
	if u.carried != nil {
		given := *u.carried
		given.NoParking, given.ChecksFields = true, u.checksFields
		u.wrap = given.Wrap
	}
}

func (u *unit) saveCarried(p *core.Progress) {
	if u.carried != nil {
		p.Envelope = string(u.carried.Encode())
		p.Asleep = u.asleep
	}
}

func (c *Core) restoreCarried(u *unit, p *core.Progress) {
	carried, err := envelope.ParseAttempt([]byte(p.Envelope))
	if p.Envelope == "" || err != nil { // the function then starts afresh
		return
	}
	u.carried = &carried
	if u.phase == waiting {
		u.wake()
	}
	if p.Asleep && u.phase == backingOff { // Retry.Max does not bound a sleep
		u.asleep = true
		c.enqueue(u, c.now.Add(min(p.NotBefore.Sub(c.now), envelope.MaxWaitTime)), "it sleeps")
	}
}
