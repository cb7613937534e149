package credentials

import (
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// A node that has got a slave's certificate is listed from registerWithin until unregisteredFor after
// that, unless it has registered. Later it is taken to be gone.
const (
	registerWithin  = time.Minute
	unregisteredFor = 24 * time.Hour
)

// unregisteredProblems lists the nodes that have joined, but that no other list knows.
func unregisteredProblems(watched []ca.Holder, state ca.State, now time.Time) (list []mastercore.Problem) {
	for _, h := range watched {
		if _, revoked := state.Revoked[h.ID]; revoked {
			continue
		}
		if p, listed := unregisteredProblem(h, now); listed && len(list) < offer.MaxProblems {
			list = append(list, mastercore.Problem{Problem: p, Name: strings.TrimSpace(h.Principal + " " + h.Address)})
		}
	}
	return list
}

func unregisteredProblem(h ca.Holder, now time.Time) (p offer.Problem, listed bool) {
	issued := h.Expires.Add(-h.Lifetime)
	isSlave := slices.Contains(h.Groups, access.GroupSlave) && !slices.Contains(h.Groups, access.GroupMaster)
	isDue := now.Sub(issued) >= registerWithin && now.Sub(issued) < min(unregisteredFor, h.Lifetime)
	if !isSlave || !isDue || h.Ended {
		return p, false
	}
	p = offer.Problem{Code: "slave-never-registered", Severity: offer.SeverityWarning, Kind: items.HolderKind, Subject: h.ID, Since: issued,
		Message: "has a slave's certificate, but has never registered",
		Advice:  "Read its log, and check that it reaches the leader's address. If it is not used, run meros ca revoke " + h.ID}
	if len(h.Groups) > 1 { // it may be a node that only runs frameworks
		p.Severity = offer.SeverityInfo
		p.Advice = "Nothing is wrong if it only runs frameworks. If it should run tasks, read its log, and check that it reaches the leader's address."
	}
	return p, true
}
