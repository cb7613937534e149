package main

import "github.com/meros-project/meros/offer"

// A job is a command that runs until it succeeds.
type job struct {
	name, role, command string // the name has no dot
	once                bool   // never repeat an attempt that may have started

	record
	ready     bool // it waits for an offer
	launching bool // its attempt is being stored
}

// A record is the stored part of a job.
type record struct {
	Task    offer.TaskID // the attempt that may be running; empty if there is none
	Slave   offer.SlaveID
	Retries int
	Outcome string // empty until the job is over
}

func (j *job) needsAttempt() bool { return j.Task == "" && j.Outcome == "" }

// endAttempt decides whether the job is over.
func (j *job) endAttempt(fate offer.State) {
	j.Task, j.Slave = "", ""
	switch {
	case fate == offer.Finished:
		j.Outcome = "succeeded"
	case fate == offer.Dropped || !j.once:
		j.Retries++
	case fate == offer.Failed:
		j.Outcome = "failed"
	default:
		j.Outcome = "may have run"
	}
}
