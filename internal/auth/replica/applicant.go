package replica

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/storage/datadir"
	"github.com/meros-project/meros/offer"
)

const (
	// promiseFile has the founder's Raft ID as text. Damage only makes the replica promise again.
	promiseFile = "promise"

	shortestPause, longestPause = 25 * time.Millisecond, 500 * time.Millisecond
	// searchTime is how long a replica looks for a cluster before it reports that it is waiting.
	searchTime  = 3 * time.Second
	logInterval = 15 * time.Second
)

// An Applicant is a replica without credentials.
type Applicant struct {
	Group
	Dir  string // for the credentials
	Node string // its Raft ID, which must be on disk
	// HasLog means that it is the first name, and has been a cluster without credentials.
	HasLog bool
	// BeforeFounding, if not nil, is called after each poll that has found no cluster. It returns why
	// none may be founded, or "". Promised means that this is the first name, and has every promise.
	// An error ends Run.
	BeforeFounding func(ctx context.Context, promised bool) (waiting string, err error)
	// NeedsRestore, if not nil, reports whether that objection lasts until an operator restores a backup.
	NeedsRestore func() bool
	Logger       *slog.Logger

	enrollment ca.Enrollment
	promised   atomic.Value // string; only Poll changes it
	// obstructed is true once a name has shown a cluster, or settings with which none can be founded.
	obstructed bool
	// inOrder is true if every earlier name answered the last poll. Silence may hide a cluster.
	inOrder bool
	ready   atomic.Bool

	awaitsRestore atomic.Bool
}

// AwaitsRestore reports whether every replica runs and is empty, and an operator must restore a backup.
func (a *Applicant) AwaitsRestore() bool { return a.awaitsRestore.Load() }

// Open prepares the applicant for its other methods.
func (a *Applicant) Open() error {
	promised, err := os.ReadFile(filepath.Join(a.Dir, promiseFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	a.promised.Store(string(promised))
	a.enrollment, err = ca.NewEnrollment(a.Dir)
	return err
}

// Handler answers the other replicas. No request changes anything.
func (a *Applicant) Handler() http.Handler {
	status := func(*http.Request, Request) Status {
		return Status{Node: a.Node, CSR: a.enrollment.CSR, Promised: a.promised.Load().(string), AwaitsRestore: a.AwaitsRestore()}
	}
	return a.Group.Handler(status, func(*http.Request, string) {}) // its own polls find a wrong secret
}

// Ready reports whether the applicant only waits for later names to start. A platform that starts
// replicas in order must then go on.
func (a *Applicant) Ready() bool { return a.ready.Load() }

// Run returns nil once Dir has credentials.
func (a *Applicant) Run(ctx context.Context) error {
	defer a.ready.Store(false)
	defer a.awaitsRestore.Store(false)
	began := time.Now()
	nextLog := began.Add(searchTime)
	for pause := shortestPause; ; pause = min(pause*5/4, longestPause) {
		waiting, err := a.Poll(ctx)
		if err != nil || waiting == "" {
			return err
		}
		a.ready.Store(a.inOrder && !a.obstructed && time.Since(began) > searchTime)
		if now := time.Now(); now.After(nextLog) {
			a.Logger.Warn("this replica is waiting for the others", "why", waiting)
			nextLog = now.Add(logInterval)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pause):
		}
	}
}

// A reply is the outcome of asking one name.
type reply struct {
	Status
	name string
	err  error
}

// Poll asks the other names once, and takes the step that their answers allow. It returns why the
// replica must wait, or "" if it has credentials. Calls must not overlap: a replica could otherwise
// promise itself to one founding while it joins another.
func (a *Applicant) Poll(ctx context.Context) (waiting string, err error) {
	replies := a.askOthers(ctx)
	if ctx.Err() != nil {
		return "", ctx.Err()
	}
	earlier := replies[:slices.Index(a.Names, a.Self)]
	a.inOrder = !slices.ContainsFunc(earlier, func(r reply) bool { return r.err != nil })
	a.awaitsRestore.Store(a.findsLoss(replies))
	var refusing []string
	for _, r := range replies {
		if errors.Is(r.err, ErrOtherSecret) {
			refusing = append(refusing, r.name)
		}
		if r.Member || errors.Is(r.err, ErrOtherSecret) || errors.Is(r.err, ErrMismatch) {
			a.obstructed = true
		}
	}
	switch {
	case len(refusing) > 0 && len(refusing) == len(replies):
		return "", offer.Refuse(offer.ReasonUnauthenticated, fmt.Sprintf("replica %s %v than %s", a.Self, ErrOtherSecret, strings.Join(refusing, " and ")))
	case slices.ContainsFunc(replies, func(r reply) bool { return r.Member }):
		return a.join(replies)
	case a.Self == a.Names[0]:
		return a.found(ctx, replies)
	}
	if waiting, err = a.promise(replies); err != nil {
		return "", err
	}
	return a.checkFounding(ctx, waiting)
}

// findsLoss computes AwaitsRestore. The first name decides, because only it may restore by itself.
func (a *Applicant) findsLoss(replies []reply) bool {
	if slices.ContainsFunc(replies, func(r reply) bool { return r.err != nil || r.Member }) {
		return false
	}
	if a.Self != a.Names[0] {
		return replies[0].AwaitsRestore
	}
	return a.NeedsRestore != nil && a.NeedsRestore()
}

// checkFounding puts the objection of BeforeFounding in front of what the replica waits for.
func (a *Applicant) checkFounding(ctx context.Context, waiting string) (string, error) {
	if a.BeforeFounding == nil {
		return waiting, nil
	}
	objection, err := a.BeforeFounding(ctx, waiting == "")
	if objection != "" && waiting != "" {
		return objection + " (otherwise: " + waiting + ")", err
	}
	return objection + waiting, err
}

func (a *Applicant) askOthers(ctx context.Context) []reply {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var request Request
	if !a.HasLog {
		request = Request{Node: a.Node, CSR: a.enrollment.CSR}
	}
	others := a.Others()
	replies := make([]reply, len(others))
	var asking sync.WaitGroup
	for i, name := range others {
		asking.Go(func() {
			status, err := a.Ask(ctx, name, request)
			if err == nil && !status.Member { // the lists of a running cluster differ while it grows
				err = a.CheckList(status)
			}
			replies[i] = reply{status, name, err}
			if a.mayAccept(replies[i]) {
				cancel()
			}
		})
	}
	asking.Wait()
	return replies
}

// mayAccept refuses credentials from a founder that has lost this replica's promise to a successor.
// From any other name they show that the successor can never have all promises.
func (a *Applicant) mayAccept(r reply) bool {
	fromFounder := r.name == a.Names[0] && r.Seed != nil && len(r.Seed.Peers) > 0
	return r.Credentials != nil && (!fromFounder || r.Seed.Peers[0].ID == a.promised.Load())
}

func (a *Applicant) join(replies []reply) (waiting string, err error) {
	for _, r := range replies {
		switch {
		case r.Member && a.HasLog:
			return "", offer.Refuse(offer.ReasonWrongCluster, fmt.Sprintf("replica %s has a log without credentials, but %s is in a secured cluster; "+
				"to join that cluster, start with an empty directory", a.Self, r.name))
		case r.Barred:
			return "", offer.Refuse(offer.ReasonForbidden, r.name+" "+r.Refusal)
		case a.mayAccept(r):
			a.Logger.Info("joining the cluster", "through", r.name, "id", a.Node)
			return "", a.enrollment.Complete(a.Dir, *r.Credentials, r.Seed, a.Names)
		}
	}
	return explain("a cluster exists, and has not admitted this replica", replies), nil
}

func (a *Applicant) found(ctx context.Context, replies []reply) (waiting string, err error) {
	self := election.Peer{ID: a.Node, Address: a.Self}
	peers := []election.Peer{self}
	for i, r := range replies {
		switch {
		case r.err != nil:
		case r.Promised != a.Node:
			replies[i].err = errors.New("has not reached this replica yet")
		default:
			peers = append(peers, election.Peer{ID: r.Node, Address: r.name})
		}
	}
	if len(peers) < len(a.Names) {
		waiting = explain("founding a cluster needs every listed replica", replies)
	}
	if waiting, err = a.checkFounding(ctx, waiting); waiting != "" || err != nil {
		return waiting, err
	}
	if a.HasLog { // its configuration stands, and it adds the others once it leads
		a.Logger.Info("creating a certificate authority for this master's cluster")
		_, err := ca.Found(a.Dir, ca.ReplicaSubject(self), a.Self, nil)
		return "", err
	}
	a.Logger.Info("founding the cluster", "masters", a.Names)
	return "", ca.FoundReplicas(a.Dir, peers)
}

func (a *Applicant) promise(replies []reply) (waiting string, err error) {
	first := replies[0]
	if first.err == nil && first.Node != a.promised.Load() {
		if err := datadir.WriteFile(filepath.Join(a.Dir, promiseFile), []byte(first.Node)); err != nil {
			return "", err
		}
		a.promised.Store(first.Node)
		a.Logger.Info("promised to join the cluster that the first replica founds", "founder", first.name, "id", first.Node)
	}
	return explain(first.name+" founds the cluster once every listed replica runs", replies), nil
}

// explain appends what is wrong with each name.
func explain(summary string, replies []reply) string {
	parts := []string{summary}
	for _, r := range replies {
		switch {
		case r.err != nil:
			parts = append(parts, r.name+" "+r.err.Error())
		case r.Refusal != "":
			parts = append(parts, r.name+" "+r.Refusal)
		}
	}
	return strings.Join(parts, "; ")
}
