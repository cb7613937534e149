package chronos

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/offer"
)

// noticeFailures has the notifiers and the owners that notices do not reach.
type noticeFailures struct {
	mu     sync.Mutex              // taken before Chronos.mu
	since  []time.Time             // for each of Config.Notify; zero while it works
	owners map[string]refusedOwner // by job; at most offer.MaxProblems
}

// A refusedOwner is an address in a job's owner that takes no mail.
type refusedOwner struct {
	address  string
	notifier int // the index in Config.Notify
}

// recordDelivery takes the report of a notifier's outbox.
func (c *Chronos) recordDelivery(notifier int, d *delivery, err error, failingSince time.Time) {
	f := &c.undelivered
	f.mu.Lock()
	defer f.mu.Unlock()
	f.since[notifier] = failingSince

	job := d.notice.Job.Name
	old, listed := f.owners[job]
	if err == nil && old.notifier == notifier && slices.Contains(d.notice.To, old.address) {
		delete(f.owners, job)
	}

	hasRoom := listed || len(f.owners) < offer.MaxProblems
	if partial, ok := errors.AsType[*recipientsError](err); ok && partial.refused != "" && hasRoom {
		f.owners[job] = refusedOwner{address: partial.refused, notifier: notifier}
	}
}

// reportUndelivered lists the problems of notifications. It leaves their errors to the log, because
// those of a program's own Notifier may hold a secret.
func (c *Chronos) reportUndelivered() {
	f := &c.undelivered
	f.mu.Lock()
	defer f.mu.Unlock()
	c.mu.Lock()
	s := c.session
	c.mu.Unlock()
	if s == nil {
		return
	}

	// These calls fail only once the session has ended. Sources are listed in alphabetical order, so
	// the jobs' problems, from "chronos", cannot crowd out a broken notifier.
	_ = s.SetProblems("alerts", c.notifierProblems(s.ID()))
	_ = s.SetProblems("owners", c.ownerProblems())
}

func (c *Chronos) notifierProblems(id offer.FrameworkID) []offer.Problem {
	var kinds []string
	var times []time.Time
	for i, since := range c.undelivered.since {
		if !since.IsZero() {
			kinds = append(kinds, kindOf(c.cfg.Notify[i]))
			times = append(times, since)
		}
	}
	if len(kinds) == 0 {
		return nil
	}

	return []offer.Problem{{Code: "notification-failing", Severity: offer.SeverityWarning, Kind: "framework", Subject: string(id),
		Since:   slices.MinFunc(times, time.Time.Compare),
		Message: "cannot deliver its notifications by " + strings.Join(distinct(kinds), " or "),
		Advice:  "Its log has the error. Check the mail server, or the webhook and any HTTP proxy."}}
}

// ownerProblems also forgets the addresses that their jobs no longer have.
func (c *Chronos) ownerProblems() (list []offer.Problem) {
	owners := c.undelivered.owners
	for _, name := range slices.Sorted(maps.Keys(owners)) {
		address := owners[name].address
		if j, _ := c.Job(name); !slices.Contains(splitOwners(j.Owner), address) {
			delete(owners, name)
			continue
		}
		list = append(list, offer.Problem{Code: "notification-failing", Severity: offer.SeverityWarning, Kind: "job", Subject: name,
			Message: fmt.Sprintf("has the owner %.100q, who cannot receive mail", address),
			Advice:  "Correct the job's owner. Chronos' log has the error."})
	}
	return list
}
