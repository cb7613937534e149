package main

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
)

var (
	errNoReply = errors.New("the account has read this request, but has no reply to it")
	errEnded   = errors.New("the account has ended without answering this request")
)

// query returns the state that an account has last published.
func query(ctx context.Context, jobs *launcher.Launcher, name string) (v View, err error) {
	j, err := jobs.Inspect(ctx, name)
	if err == nil && len(j.Checkpoint) > 0 {
		err = json.Unmarshal(j.Checkpoint, &v)
	}
	return v, err
}

// signalOrStart sends a signal to an account, which it opens with the state a if necessary.
func signalOrStart(ctx context.Context, jobs *launcher.Launcher, a Account, s job.Signal) error {
	err := jobs.SendSignal(ctx, a.Name, s)
	if !errors.Is(err, launcher.ErrUnknownTask) {
		return err
	}
	err = account.Submit(ctx, jobs, a.Name, a)
	if err != nil && !errors.Is(err, launcher.ErrIDReused) { // another replica may have been faster
		return err
	}
	return jobs.SendSignal(ctx, a.Name, s)
}

// awaitReply returns the reply to a signal that the launcher has accepted.
func awaitReply(ctx context.Context, jobs *launcher.Launcher, name, id string) (Reply, error) {
	for j, err := range jobs.Watch(ctx, name) {
		if err != nil {
			return Reply{}, err
		}
		var a Account
		if err := json.Unmarshal(j.Input, &a); err != nil {
			return Reply{}, err
		}

		if i := slices.IndexFunc(a.Replies, func(r Reply) bool { return r.ID == id }); i >= 0 {
			return a.Replies[i], nil
		}
		if !slices.ContainsFunc(j.Signals, func(s job.Signal) bool { return s.ID == id }) {
			return Reply{}, errNoReply // an earlier round has read it
		}
	}
	return Reply{}, errEnded
}
