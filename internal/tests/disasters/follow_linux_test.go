//go:build integration

package disasters

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/testutil/advice"
	"github.com/meros-project/meros/internal/testutil/proc"
)

const (
	usageStatus = 2 // with which the command refuses its arguments

	// repeatAfter is how long the operator lets a command take effect before she runs it again.
	repeatAfter = 5 * time.Second

	maxFailedStarts = 3
)

// A follower runs the commands that a site's problems name.
type follower struct {
	s       *site
	lastRun map[string]time.Time
}

func newFollower(s *site) *follower { return &follower{s: s, lastRun: map[string]time.Time{}} }

// follow runs the first command of each problem that the operator has reason to run.
func (f *follower) follow(problems []problem, nodesAreBack bool) {
	for _, p := range problems {
		if p.Code == "slave-id-collision" {
			f.replaceCollided(p)
		}
		for _, command := range advice.Commands(p.Advice) {
			if f.wants(p, command, nodesAreBack) {
				f.run(command)
				break
			}
		}
	}
	if nodesAreBack {
		f.endDrainsInTheWay()
	}
}

// wants has what the operator knows beyond the advice: which slaves and data are lost for good.
func (f *follower) wants(p problem, command []string, nodesAreBack bool) bool {
	w := f.s.w
	switch {
	case hasPrefix(command, "gone"):
		return nodesAreBack && f.s.isLost(command[len(command)-1])
	case hasPrefix(command, "volumes", "delete"):
		return f.s == w.original && w.database.host == nil && p.Severity != "info"
	case hasPrefix(command, "volumes", "adopt"):
		return f.s == w.original && p.Severity != "info"
	case hasPrefix(command, "resume"):
		return nodesAreBack
	case hasPrefix(command, "files", "resume"):
		return p.Code != "files-missing"
	}
	return hasPrefix(command, "members") || hasPrefix(command, "batch", "resume")
}

func (f *follower) run(command []string) {
	text := strings.Join(command, " ")
	if time.Since(f.lastRun[text]) < repeatAfter {
		return
	}
	if hasPrefix(command, "resume") && !f.s.w.patient {
		command = append(slices.Clone(command), "--yes")
	}
	a := f.s.runAdvice(command)
	f.lastRun[text] = time.Now()
	for _, next := range advice.Commands(a.errors) { // as when it asks for a confirmation
		if !a.ok() && hasPrefix(next, command...) {
			f.s.runAdvice(next)
		}
	}
}

func (s *site) runAdvice(command []string) answer {
	a := s.try(s.fillIn(command, nil)...)
	if a.status == usageStatus {
		fail(ruleAdvice, "meros %s: %v", strings.Join(command, " "), a)
	}
	return a
}

// replaceCollided gives a slave a new ID. Only a snapshot that is restored twice may issue an ID again.
func (f *follower) replaceCollided(p problem) {
	w := f.s.w
	for _, n := range f.s.slaves {
		if p.Subject == n.name && n.id != "" && w.backups.pki != "" {
			w.loseSlaveDirectory(n)
			f.s.join(n)
		}
	}
}

// endDrainsInTheWay reactivates the database's slave, or the last one, if a restore has brought a drain back.
func (f *follower) endDrainsInTheWay() {
	active, drained := f.s.runningSlaves()
	for _, n := range drained {
		if len(active) == 0 || n == f.s.w.database.host {
			f.run([]string{"reactivate", n.id})
		}
	}
}

// fillIn replaces the placeholders of a command.
func (s *site) fillIn(command []string, values map[string]string) []string {
	command = slices.Clone(command)
	for i, arg := range command {
		if !advice.IsPlaceholder(arg) {
			continue
		}
		if command[i] = values[arg]; command[i] == "" {
			fail(ruleAdvice, "the operator cannot know %s in meros %s", arg, strings.Join(command, " "))
		}
	}
	return command
}

func hasPrefix(command []string, words ...string) bool {
	return len(command) >= len(words) && slices.Equal(command[:len(words)], words)
}

// commandInLog returns the first command with these words that a node has logged.
func commandInLog(n *node, words ...string) []string {
	for _, command := range advice.Commands(proc.Tail(n.log, 1<<16)) {
		if hasPrefix(command, words...) {
			return command
		}
	}
	return nil
}

var (
	asksForEmptyDirectory = regexp.MustCompile(`(?i)empty (work )?directory|remove the (work )?directory`)
	asksForFormerNames    = regexp.MustCompile(`start each with --former-masters (\S+)`)
	asksForToken          = regexp.MustCompile(`(?i)join token|--join-token`)
)

// restartExited does what the error of each node that has exited says, and starts the node again.
func (s *site) restartExited() {
	if s.restarting { // the remedies wait too
		return
	}
	s.restarting = true
	defer func() { s.restarting = false }()
	for _, n := range filter(s.nodes(), (*node).exited) {
		said := n.lastLine()
		n.kill()
		s.w.note("  %s has exited: %s", n.name, said)
		if n.failedStarts++; n.failedStarts > maxFailedStarts {
			fail(ruleStart, "%s: %s", n.name, said)
		}
		switch former := asksForFormerNames.FindStringSubmatch(said); {
		case former != nil:
			s.formerFlag = former[1]
			s.restartTogether()
			return
		case n.command == "master" && asksForEmptyDirectory.MatchString(said):
			s.empty(n)
			s.join(n)
		case asksForToken.MatchString(said):
			s.join(n)
		default:
			s.start(n)
		}
		for _, command := range advice.Commands(said) {
			if hasPrefix(command, "members") {
				s.runAdvice(command)
			}
		}
	}
}
