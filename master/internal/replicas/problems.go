package replicas

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/auth/replica"
	"github.com/meros-project/meros/master/internal/credentials"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// replicaInterval is the pause between the leader's checks of the listed names, and the least time
// between two reports of a wrong secret.
const replicaInterval = 10 * time.Second

type replicaWatch struct {
	mu       sync.Mutex
	problems []offer.Problem // replaced as a whole
	refused  time.Time       // when a wrong secret was last reported
}

func (g *Gate) reportWrongSecret(r *http.Request, name string) {
	g.watch.mu.Lock()
	due := time.Since(g.watch.refused) > replicaInterval
	if due {
		g.watch.refused = time.Now()
	}
	g.watch.mu.Unlock()
	if !due {
		return
	}
	g.env.Log.Warn("refused a replica that has a different secret", "name", name, "remote", r.RemoteAddr)
	g.audit(r, name, access.Unauthenticated)
	g.env.Report(offer.Problem{Code: "replica-refused", Kind: "master", Subject: name,
		Message: "has a different secret than " + g.group.Self, Advice: "Give every replica the same secret."})
}

// Run looks for listed names that have no vote, or could not return after losing their directories.
func (g *Gate) Run(ctx context.Context) {
	for g != nil {
		select {
		case <-ctx.Done():
			return
		case <-time.After(replicaInterval):
		}
		var found []offer.Problem
		if members, err := g.env.Members(ctx); err == nil && g.env.Leads() {
			found = g.checkNames(ctx, members)
		}
		g.watch.mu.Lock()
		g.watch.problems = found
		g.watch.mu.Unlock()
	}
}

func (g *Gate) checkNames(ctx context.Context, members []election.Member) (found []offer.Problem) {
	earlier := g.Problems()
	for _, name := range g.group.Others() {
		p := g.checkName(ctx, members, name)
		if p.Code == "" {
			continue
		}
		p.Kind, p.Subject, p.Since = "master", name, time.Now()
		if i := slices.IndexFunc(earlier, func(o offer.Problem) bool { return o.Code == p.Code && o.Subject == name }); i >= 0 {
			p.Since = earlier[i].Since
		}
		found = append(found, p)
	}
	return found
}

func (g *Gate) checkName(ctx context.Context, members []election.Member, name string) offer.Problem {
	if credentials.IsBarred(g.env.Items.Current(), members, name) {
		return offer.Problem{Code: "replica-missing", Message: "is in the list of masters, but an operator has removed it",
			Advice: "Take it off the list, or empty its directory and run meros members --add " + name + "."}
	}
	status, err := g.group.Ask(ctx, name, replica.Request{})
	differs := errors.Is(err, replica.ErrOtherSecret) || errors.Is(err, replica.ErrMismatch)
	if err == nil {
		err = g.group.CheckList(status)
		differs = err != nil
	}
	switch {
	case differs:
		return offer.Problem{Code: "replica-differs", Message: err.Error(), Advice: "Give every replica the leader's secret and list, or finish the rolling restart."}
	case !hasVoterAt(members, name):
		return offer.Problem{Code: "replica-missing", Message: "is in the list of masters, but has no vote", Advice: "Start it, or read in its log what it waits for."}
	}
	return offer.Problem{}
}

// Problems returns what Run has last found.
func (g *Gate) Problems() []offer.Problem {
	if g == nil {
		return nil
	}
	g.watch.mu.Lock()
	defer g.watch.mu.Unlock()
	return g.watch.problems
}
