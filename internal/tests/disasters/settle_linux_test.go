//go:build integration

package disasters

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// settle waits until each site works again, follows its advice meanwhile, and checks all rules.
func (w *world) settle() {
	w.jobs.resume()
	replicated := len(w.jobs.confirmedSoFar())
	for _, s := range w.sites() {
		s.updateAddresses()
		if s.restored {
			s.killRestoredLeader()
		}
		s.settle()
	}
	w.jobs.settled = replicated
	w.database.reachable = w.database.host.running()
	w.keepCredentialsUsable()
	w.note("  settled")
}

func (s *site) settle() {
	w := s.w
	advisor := newFollower(s)
	var probe string // a job that is submitted once all nodes are back
	conditions := []func() *failure{
		func() *failure {
			if probe == "" {
				id, command := w.jobs.next(s, w.jobs.probeFlags...)
				if a := s.ask(command...); !a.ok() {
					return unmet(ruleWork, "%s refuses a job: %v", s.name, a)
				}
				probe = id
			}
			if !slices.Contains(w.jobs.ran(), probe) {
				return unmet(ruleWork, "%s does not run the job %s", s.name, probe)
			}
			return nil
		},
		func() *failure { return w.jobs.checkKept(s) },
	}
	for _, work := range w.workloads {
		conditions = append(conditions, func() *failure { return work.check(s) })
	}
	if s == w.original {
		conditions = append(conditions, w.database.checkRuns, s.checkRevoked)
	}
	w.await(func() *failure {
		var state status
		f := s.checkNodes(&state)
		advisor.follow(state.Problems, f == nil)
		for _, condition := range conditions {
			if f == nil {
				f = condition()
			}
		}
		if f == nil {
			f = checkQuiet(state.Problems)
		}
		if f == nil && s == w.original {
			f = w.checkRestorable(state)
		}
		if f != nil {
			w.database.checkJournal()
			f.detail += state.String()
		}
		return f
	})
	s.formerFlag = ""
	s.formerAddresses = nil
	s.replacedMasters = false
	for _, n := range s.nodes() {
		n.failedStarts = 0
	}
}

// updateAddresses restarts the nodes whose --master lacks a master. The others learn the addresses.
func (s *site) updateAddresses() {
	for _, n := range filter(s.clients(), (*node).running) {
		if n.given != nil && !slices.Equal(n.given, s.addresses()) {
			s.startAgain(n)
		}
	}
}

// read decodes the answer of a command that lists something.
func (s *site) read(into any, args ...string) *failure {
	a := s.ask(append(args, "--json")...)
	if !a.ok() {
		return unmet(ruleMasters, "%s: meros %s: %v", s.name, strings.Join(args, " "), a)
	}
	a.decode(into)
	return nil
}

type problem struct {
	Code, Severity, Kind, Subject, Message, Advice string
}

func (p problem) String() string {
	return fmt.Sprintf("%s %s: %s %s %s. %s", p.Severity, p.Code, p.Kind, p.Subject, p.Message, p.Advice)
}

// names reports whether the problem names a node by its ID, host name or address.
func (p problem) names(n *node) bool {
	words := regexp.MustCompile(`[\w.:-]*\w`).FindAllString(p.Subject+" "+p.Message, -1)
	return slices.ContainsFunc(words, func(word string) bool { return word == n.id || word == n.name || word == n.address })
}

type status struct {
	Problems []problem `json:"problem_details"`
	Leader   string
	Backups  struct {
		LastID string `json:"last_id"`
	}
}

func (s status) withCode(codes ...string) []problem {
	return filter(s.Problems, func(p problem) bool { return slices.Contains(codes, p.Code) })
}

func (s status) String() (text string) {
	for _, p := range s.Problems {
		text += "\n  " + p.String()
	}
	return text
}

// A member is a line of meros members.
type member struct {
	ID, Address, Hostname, Role, State string
	Voter                              bool
}

func (m member) drained() bool   { return strings.HasSuffix(m.State, ", draining") }
func (m member) connected() bool { return strings.HasPrefix(m.State, "connected") }

func (s *site) members() (rows []member, f *failure) {
	if f := s.read(&rows, "members"); f != nil {
		return nil, f
	}
	for _, other := range filter(s.w.nodes, func(n *node) bool { return n.address != "" }) {
		listed := slices.ContainsFunc(rows, func(m member) bool { return m.Address == other.address })
		inherited := other.command == "slave" && s.fromSnapshot // listed, but it must not connect
		if inherited {
			listed = slices.ContainsFunc(rows, func(m member) bool { return m.Address == other.address && m.connected() })
		}
		if listed && !strings.HasPrefix(other.name, s.name+"-") {
			fail(ruleCrossed, "%s is a member of %s", other.name, s.name)
		}
	}
	return rows, nil
}

// checkApart looks for a copy's nodes in the original, while the copy is still starting.
func (s *site) checkApart() {
	if s != s.w.original {
		_, _ = s.w.original.members()
	}
}

// checkNodes expects every node that runs to be back, and a problem for every slave that is off.
func (s *site) checkNodes(state *status) *failure {
	s.checkApart()
	if f := s.read(state, "status"); f != nil {
		return f
	}
	members, f := s.members()
	if f != nil {
		return f
	}
	if f := s.checkMasters(members); f != nil {
		return f
	}
	for _, n := range s.slaves {
		if f := s.checkSlave(n, members, state.Problems); f != nil {
			return f
		}
	}
	return nil
}

func (s *site) checkMasters(members []member) *failure {
	if f := s.allReady(s.masters); f != nil || !s.kind.usesRaft() {
		return f
	}
	rows := filter(members, func(m member) bool { return m.Role == "master" })
	for _, m := range s.masters {
		i := slices.IndexFunc(rows, func(row member) bool { return row.Address == m.address && row.Voter })
		if i < 0 || len(rows) != len(s.masters) {
			return unmet(ruleMasters, "%s has the masters %v in place of the voters %v", s.name, rows, s.addresses())
		}
		m.id = rows[i].ID
	}
	return nil
}

func (s *site) checkSlave(n *node, members []member, problems []problem) *failure {
	rows := filter(members, func(m member) bool { return m.Hostname == n.name && !s.isLost(m.ID) })
	connected := slices.IndexFunc(rows, member.connected)
	about := filter(problems, func(p problem) bool { return p.Kind == "slave" && p.names(n) })
	switch {
	case !n.running() && len(rows) > 0 && len(about) == 0:
		return unmet(ruleNamed, "%s is off, and no problem names it", n.name)
	case !n.running():
	case connected >= 0:
		n.id = rows[connected].ID
		n.drained = rows[connected].drained()
	case slices.ContainsFunc(about, func(p problem) bool { return !slices.Contains(absences, p.Code) }):
		return unmet(ruleStart, "%s is refused: %s", n.name, n.lastLine())
	default:
		return unmet(ruleNamed, "%s runs and is not connected: %s", n.name, n.lastLine())
	}
	return nil
}

// absences are the problems that only say that a slave is away.
var absences = []string{"slave-silent", "slave-unreachable", "slave-replaced"}

// isLost reports whether the slave with an ID has lost its directory, and no other has got the ID since.
func (s *site) isLost(id string) bool {
	return slices.Contains(s.lostSlaves, id) && !slices.ContainsFunc(s.slaves, func(n *node) bool { return n.id == id })
}

// unfinished are the problems after which a cluster still changes something by itself, or waits for the operator.
var unfinished = []string{"service-restored", "cluster-on-hold", "volume-conflict"}

func checkQuiet(problems []problem) *failure {
	for _, p := range problems {
		if slices.Contains(unfinished, p.Code) {
			return unmet(ruleWork, "the problem %s stays", p.Code)
		}
	}
	return nil
}
