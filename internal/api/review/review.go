// Package review lets slaves, Marathon and Chronos check their callers against the cluster's tokens,
// revocations and policy, which only masters hold. A master answers with the caller's principal and
// that principal's rules, and the client caches both and decides by itself.
package review

import (
	"fmt"
	"os/user"
	"slices"
	"strconv"
	"strings"

	"github.com/meros-project/meros/internal/api/httpguard"
	"github.com/meros-project/meros/offer/access"
)

// Path is the master's route.
const Path = "/access/review"

// A Question describes a caller. The first of its credentials that identifies somebody counts.
type Question struct {
	// Authorization is the caller's header of that name.
	Authorization string `json:"authorization,omitempty"`
	// Chain is the caller's certificate chain in DER, leaf first. The asker has verified it.
	Chain [][]byte `json:"chain,omitempty"`
	// Principal is the caller as far as the asker can tell.
	Principal access.Principal `json:"principal,omitzero"`
	// Action and Object ask for one decision.
	Action access.Action `json:"action,omitempty"`
	Object access.Object `json:"object,omitzero"`
}

// An Answer is what a master knows of a caller.
type Answer struct {
	// Invalid says why the credentials are not valid. Nothing else is set then.
	Invalid   string           `json:"invalid,omitempty"`
	Principal access.Principal `json:"principal,omitzero"`
	// Policy is the principal's part of the policy; nil if the cluster has none.
	Policy *access.Policy `json:"policy,omitempty"`
	// Custom means that the master has an Authorizer of its own, so each decision must be asked for.
	Custom bool `json:"custom,omitempty"`
	// Allowed and Why answer a question with an action. Audited means that a denial is only logged.
	Allowed bool   `json:"allowed,omitempty"`
	Audited bool   `json:"audited,omitempty"`
	Why     string `json:"why,omitempty"`
}

// Local returns the principal of a caller on a port that asks for no certificates.
func Local(c httpguard.Caller) access.Principal {
	p := access.Principal{Groups: []string{access.GroupLocal}}
	if c.UID >= 0 {
		p.Credential = uidPrefix + strconv.Itoa(c.UID)
	}
	if !c.Task {
		return p
	}
	p.Groups[0] = access.GroupTask
	if c.UID >= 0 {
		p.User = strconv.Itoa(c.UID)
		if u, err := user.LookupId(p.User); err == nil {
			p.User = u.Username
		}
	}
	return p
}

const uidPrefix = "uid "

// CheckLocalUser refuses a caller from Local that is on this host, and is neither root nor one of the
// allowed users. An empty list allows all. Tasks pass if the list names root: only root's slaves run
// tasks as other users, so otherwise the caller belongs to another cluster.
func CheckLocalUser(p access.Principal, allowed []int) error {
	number, ok := strings.CutPrefix(p.Credential, uidPrefix)
	uid, err := strconv.Atoi(number)
	isForeignTask := p.In(access.GroupTask) && !slices.Contains(allowed, 0)
	isChecked := ok && err == nil && (p.In(access.GroupLocal) || isForeignTask)
	if len(allowed) == 0 || !isChecked || uid == 0 || slices.Contains(allowed, uid) {
		return nil
	}
	return fmt.Errorf("user %d may not use this cluster (allowed: root and the user IDs %v)", uid, allowed)
}
