package zookeeper

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/base/shellword"
	"github.com/meros-project/meros/offer"
)

// aclInterval is the pause between two attempts to bring the ACLs up to date.
const aclInterval = time.Second

// passwordAdvice stops all masters, because the first leader with a password locks the others out.
const passwordAdvice = "Choose a user and a password. Stop all masters, and start each with them, as in --zk zk://USER:PASSWORD@HOST:PORT/PATH. Tasks keep running."

// Problems lists a path that is open in spite of the cluster's TLS or this master's credentials, and
// Config.Subjects that are not in effect. Only the leader reports them.
func (e *Elector) Problems() []offer.Problem {
	if p := e.aclProblem.Load(); p != nil {
		return []offer.Problem{*p}
	}
	return nil
}

// An aclKeeper brings the ACLs of existing nodes up to date, once in each reign.
type aclKeeper struct {
	e    *Elector
	s    *session
	stop <-chan struct{}
}

func (k aclKeeper) run() {
	defer k.e.aclProblem.Store(nil)
	since := time.Now()
	for {
		problem, err := k.update()
		if errors.Is(err, errSession) || errors.Is(err, election.ErrDeposed) {
			return
		}
		if err != nil {
			problem = &offer.Problem{Code: "zookeeper-acl-pending", Message: fmt.Sprintf("cannot update the ACLs of %s: %v", k.e.address.Path, err),
				Advice: "Check each --zk-subject, and that the masters have ZooKeeper's permission ADMIN on the path."}
		}
		if problem == nil {
			return
		}
		problem.Severity = offer.SeverityWarning
		problem.Kind = "master"
		problem.Since = since
		k.e.aclProblem.Store(problem)
		select {
		case <-k.stop:
			return
		case <-time.After(aclInterval):
		}
	}
}

// update rewrites the ACLs, or returns the reason why it must not.
func (k aclKeeper) update() (*offer.Problem, error) {
	hasDigest := k.e.address.User != ""
	if !hasDigest && !k.e.cfg.hasCertificate() {
		if !k.e.env.Secure { // the masters' own port admits anyone, too
			return nil, nil
		}
		return k.openProblem("", passwordAdvice), nil
	}
	current, _, err := k.s.getACL(k.e.base())
	switch {
	case err != nil:
		return nil, err
	case hasDigest && isOpen(current):
		// This locks out no master: the reign's first log entry already needs the digest.
		return nil, k.rewrite(withOwnIdentity, isOpen)
	case hasDigest:
		// An administrator may have created PATH open, so that any client could announce a leader.
		return nil, k.rewriteRoot(withOwnIdentity, isOpen)
	case !k.s.certified:
		return k.openProblem("", "Have ZooKeeper's servers ask for client certificates, with ssl.clientAuth=need."), nil
	case isOpen(current) || len(k.e.cfg.Subjects) > 0:
		return k.applySubjects(current)
	}
	// A leader of an older release may have added open nodes to a closed path.
	return nil, k.rewrite(func([]zk.ACL) []zk.ACL { return current }, isOpen)
}

// applySubjects admits exactly Config.Subjects, unless that would lock a running master out. It
// never guesses the list, because a stopped master may have any subject.
func (k aclKeeper) applySubjects(current []zk.ACL) (*offer.Problem, error) {
	running, err := k.runningSubjects()
	if err != nil {
		return nil, err
	}
	listed := k.e.cfg.Subjects
	if len(listed) == 0 {
		return k.openProblem("", subjectAdvice(nil, running)), nil
	}
	for _, id := range slices.Sorted(maps.Keys(running)) {
		if slices.Contains(listed, running[id]) {
			continue
		}
		obstacle := fmt.Sprintf("--zk-subject would lock out master %s, which has the subject %q", id, running[id])
		advice := subjectAdvice(listed, running)
		if running[id] == "" {
			obstacle = fmt.Sprintf("master %s has no certificate", id)
			advice = "Give that master --zk-tls-cert."
		}
		if isOpen(current) {
			return k.openProblem(", because "+obstacle, advice), nil
		}
		return &offer.Problem{Code: "zookeeper-acl-pending", Message: "leaves the ACLs in ZooKeeper unchanged, because " + obstacle, Advice: advice}, nil
	}
	admit := func(acl []zk.ACL) []zk.ACL { return withSubjects(acl, listed) }
	// The server checks the subjects' syntax here, before a log entry depends on it.
	if _, err := k.rewriteNode(k.e.termPath(), admit, nil); err != nil {
		return nil, err
	}
	k.s.useACL(admit(current))
	return nil, k.rewrite(admit, nil)
}

func (k aclKeeper) openProblem(reason, advice string) *offer.Problem {
	return &offer.Problem{Code: "zookeeper-open", Advice: advice,
		Message: fmt.Sprintf("keeps its log in %s, which any client of ZooKeeper may read and change%s", k.e.address.Path, reason)}
}

func subjectAdvice(listed []string, running map[string]string) string {
	subjects := slices.AppendSeq(slices.Clone(listed), maps.Values(running))
	slices.Sort(subjects)
	var flags []string
	for _, subject := range slices.Compact(subjects) {
		if subject != "" {
			flags = append(flags, "--zk-subject "+shellword.Quote(subject))
		}
	}
	return "Restart each master with " + strings.Join(flags, " ") + " and the subjects of any masters that are stopped or not yet upgraded."
}

// runningSubjects returns the subject of each running master by its ID, or "" if it shows none.
func (k aclKeeper) runningSubjects() (map[string]string, error) {
	dir := k.e.base() + "/masters"
	ids, err := k.s.children(dir)
	if err != nil {
		return nil, err
	}
	running := map[string]string{}
	for _, id := range ids {
		acl, _, err := k.s.getACL(dir + "/" + id)
		if errors.Is(err, zk.ErrNoNode) {
			continue
		}
		if err != nil {
			return nil, err
		}
		running[id] = ""
		if subjects := subjectsOf(acl); len(subjects) == 1 {
			running[id] = subjects[0]
		}
	}
	return running, nil
}

// rewrite edits the ACLs of the cluster's persistent nodes; a nil filter selects all. PATH/meros
// comes last, so that the next leader sees an interrupted rewrite as not done.
func (k aclKeeper) rewrite(edit func([]zk.ACL) []zk.ACL, filter func([]zk.ACL) bool) error {
	// A write that was in flight during one pass may have added a node with the former ACL.
	for changed := true; changed; {
		var err error
		if changed, err = k.rewriteBelow(k.e.base(), edit, filter); err != nil {
			return err
		}
	}
	if err := k.rewriteRoot(edit, filter); err != nil {
		return err
	}
	_, err := k.rewriteNode(k.e.base(), edit, filter)
	return err
}

// rewriteRoot leaves PATH readable, because slaves and frameworks look for the leader there.
func (k aclKeeper) rewriteRoot(edit func([]zk.ACL) []zk.ACL, filter func([]zk.ACL) bool) error {
	public := func(acl []zk.ACL) []zk.ACL { return readable(edit(acl)) }
	_, err := k.rewriteNode(k.e.address.Path, public, filter)
	return err
}

func (k aclKeeper) rewriteBelow(dir string, edit func([]zk.ACL) []zk.ACL, filter func([]zk.ACL) bool) (changed bool, err error) {
	names, err := k.s.children(dir)
	if err != nil {
		return false, ignoreNoNode(err)
	}
	for _, name := range names {
		path := dir + "/" + name
		edited, err := k.rewriteNode(path, edit, filter)
		if err != nil {
			return false, err
		}
		editedBelow := false
		if dir != k.e.base()+"/log" { // the many entries have no children
			if editedBelow, err = k.rewriteBelow(path, edit, filter); err != nil {
				return false, err
			}
		}
		changed = changed || edited || editedBelow
	}
	return changed, nil
}

func (k aclKeeper) rewriteNode(path string, edit func([]zk.ACL) []zk.ACL, filter func([]zk.ACL) bool) (changed bool, err error) {
	select {
	case <-k.stop:
		return false, election.ErrDeposed
	default:
	}
	acl, stat, err := k.s.getACL(path)
	if err != nil {
		return false, k.s.explain(path, ignoreNoNode(err))
	}
	skipped := stat.EphemeralOwner != 0 || filter != nil && !filter(acl)
	if skipped || sameACL(acl, edit(acl)) {
		return false, nil
	}
	err = k.s.retry(func() error {
		_, err := k.s.conn.SetACL(path, edit(acl), -1)
		return err
	})
	return err == nil, k.s.explain(path, ignoreNoNode(err))
}

// ignoreNoNode is for nodes that a snapshot may have replaced meanwhile.
func ignoreNoNode(err error) error {
	if errors.Is(err, zk.ErrNoNode) {
		return nil
	}
	return err
}
