//go:build integration

package disasters

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A kind says how the masters form a cluster.
type kind string

const (
	replicas  kind = "replicas"
	joined    kind = "init"
	zooKeeper kind = "zookeeper"
	custom    kind = "custom" // only of a copy
)

func (k kind) usesRaft() bool { return k == replicas || k == joined }

var kinds = []kind{replicas, joined, zooKeeper}

// An action is something that the operator does, or that happens to her.
type action struct {
	name  string
	picks int    // how many choices the generator has
	after string // an action without which it would do nothing
	// take reports false, and does nothing, if the action does not apply. Any part of a history is
	// therefore a history too. It is nil for a setting, which holds for the whole history.
	take func(w *world, pick int) bool
}

// saved stands for a backup or a snapshot.
const saved = "saved"

var actions = []action{
	{"snapshot", 3, "", (*world).saveSnapshot},
	{"backup", 1, "", (*world).createBackup},
	{"restore", 2, saved, (*world).restore},
	{"copy", 2, saved, (*world).copyElsewhere},
	{"copy-beside", 2, saved, (*world).copyBeside},
	{"lose-master", 3, "", (*world).loseMaster},
	{"lose-masters", 1, saved, (*world).loseAllMasters},
	{"lose-slave", 3, "", (*world).loseSlave},
	{"lose", 1 << 7, "", (*world).lose},
	{"add-master", 1, "", (*world).addMaster},
	{"remove-master", 3, "", (*world).removeMaster},
	{"replace-master", 3, "", (*world).replaceMaster},
	{"rename-master", 3, "", (*world).renameMaster},
	{"rename-all", 1, "", (*world).renameAll},
	{"rotate-secret", 1, "", (*world).rotateSecret},
	{"rotate-ca", 1, "", (*world).rotateCA},
	{"revoke", 1, "", (*world).revokeLogin},
	{"revoke-slave", 3, "", (*world).revokeSlave},
	{"expire", 1, "", (*world).expireSlave},
	{"join", 1, "", (*world).joinSlave},
	{"drain", 2, "", (*world).drain},
	{"reactivate", 2, "drain", (*world).reactivate},
	{"off", 3, "", (*world).switchOff},
	{"on", 2, "off", (*world).switchOn},
	{"move", 2, "", (*world).moveVolume},
	{"slow", 3, "", (*world).slowDown},
	{"fill", 1, "backup", (*world).fillPlace},
	{"empty", 2, "backup", (*world).emptyPlace},
	{"unshare", 3, "backup", (*world).unsharePlace},
	{"archive", 1, "backup", (*world).archivePlace},
	{"abandon", 2, "backup", (*world).abandonRestore},
	{"twin", 2, "backup", (*world).startTwin},
	{"rebuild-zookeeper", 2, saved, (*world).rebuildZooKeeper},
	{"custom-elector", 2, "backup", (*world).copyToCustomElector},
	{"bucket", 1, "", nil},
	{"patient", 1, "", nil},
	{"calls", 1, "", begin(startCalls)},
	{"backlog", 1, "", begin(startBacklog)},
	{"loan", 1, "", begin(startLoan)},
	{"placed", 1, "", begin(startPlaced)},
	{"schedule", 1, "", begin(startPausedSchedule)},
	{"guarantee", 1, "", begin(startGuarantee)},
}

func actionNamed(name string) (action, bool) {
	i := slices.IndexFunc(actions, func(a action) bool { return a.name == name })
	if i < 0 {
		return action{}, false
	}
	return actions[i], true
}

// A step's pick chooses among the masters, slaves or backups that the action applies to.
type step struct {
	action string
	pick   int
}

func (s step) String() string {
	if s.pick == 0 {
		return s.action
	}
	return fmt.Sprint(s.action, " ", s.pick)
}

type history struct {
	kind  kind
	steps []step
}

func (h history) String() string {
	var steps []string
	for _, s := range h.steps {
		steps = append(steps, s.String())
	}
	return string(h.kind) + ": " + strings.Join(steps, ", ")
}

func (h history) count(action string) int {
	if action == saved {
		return h.count("backup") + h.count("snapshot")
	}
	return len(filter(h.steps, func(s step) bool { return s.action == action }))
}

func (h history) has(action string) bool { return h.count(action) > 0 }

// withSnapshots returns the history for a release that has no meros backup.
func (h history) withSnapshots() history {
	h.steps = slices.Clone(h.steps)
	for i, s := range h.steps {
		if s.action == "backup" {
			h.steps[i].action = "snapshot"
		}
	}
	return h
}

func parseHistory(text string) (history, error) {
	name, steps, _ := strings.Cut(text, ":")
	h := history{kind: kind(strings.TrimSpace(name))}
	if !slices.Contains(kinds, h.kind) {
		return h, fmt.Errorf("kind of cluster %q (allowed: %v)", h.kind, kinds)
	}
	for _, field := range strings.FieldsFunc(steps, func(r rune) bool { return r == ',' }) {
		name, number, hasPick := strings.Cut(strings.TrimSpace(field), " ")
		if _, known := actionNamed(name); !known {
			return h, fmt.Errorf("step %q: no such action", field)
		}
		pick, err := strconv.ParseUint(number, 10, 16)
		if hasPick && err != nil {
			return h, fmt.Errorf("step %q: %w", field, err)
		}
		h.steps = append(h.steps, step{name, int(pick)})
	}
	return h, nil
}

// themes are the actions that meet in one history. Faults that need an action twice, or two related
// ones, would be too rare if every history drew from all actions.
var themes = [][]string{
	{"copy", "copy-beside"},
	{"lose-master", "lose-masters"},
	{"lose", "lose-slave"},
	{"add-master", "remove-master", "replace-master"},
	{"rename-master", "rename-all"},
	{"rotate-secret", "rotate-ca"},
	{"revoke", "revoke-slave"},
	{"join", "slow"},
	{"drain", "move"},
	{"drain", "reactivate", "off", "on", "move"},
	{"fill", "empty", "unshare"},
	{"archive", "empty"},
	{"abandon", "twin", "rebuild-zookeeper"},
	{"abandon", "custom-elector"},
}

var workloads = []string{"backlog", "loan", "placed", "schedule", "guarantee", "calls"}

const historyLength = 7 // without the workload and the settings

// generate returns the history of a seed: a workload, and then changes of two themes between backups
// and restores.
func generate(seed uint64) history {
	r := rand.New(rand.NewPCG(seed, 0))
	h := history{kind: kinds[seed%uint64(len(kinds))]}
	add := func(name string) {
		a, _ := actionNamed(name)
		h.steps = append(h.steps, step{name, r.IntN(a.picks)})
	}
	save := []string{"backup", "snapshot"}[r.IntN(2)]
	pool := slices.Concat(themes[r.IntN(len(themes))], themes[r.IntN(len(themes))])
	if slices.ContainsFunc(pool, needsPlace) {
		save = "backup"
	}
	pool = append(slices.Repeat(pool, 2), save, "restore")
	firstSave := r.IntN(2)
	for range 100 { // the pool may run out
		if len(h.steps) == firstSave {
			add(save)
		}
		if name := pool[r.IntN(len(pool))]; len(h.steps) < historyLength-1 && h.gainsBy(name) {
			add(name)
		}
	}
	if !h.has(saved) {
		add(save)
	}
	add("restore")
	h.steps = slices.Insert(h.steps, 0, step{action: workloads[r.IntN(len(workloads))]})
	needsDirectory := slices.ContainsFunc([]string{"fill", "unshare", "custom-elector"}, h.has)
	mayUseBucket := h.has("backup") && !needsDirectory
	if h.has("archive") || mayUseBucket && r.IntN(3) == 0 {
		h.steps = slices.Insert(h.steps, 0, step{action: "bucket"})
	}
	if r.IntN(2) == 0 {
		h.steps = slices.Insert(h.steps, 0, step{action: "patient"})
	}
	return h
}

func needsPlace(name string) bool {
	a, _ := actionNamed(name)
	return a.after == "backup"
}

// onlyWith has the actions that apply to one kind of cluster.
var onlyWith = map[string]kind{"rotate-secret": replicas, "twin": replicas, "rebuild-zookeeper": zooKeeper}

// gainsBy reports whether an action would do something, and has not been taken often enough.
func (h history) gainsBy(name string) bool {
	a, _ := actionNamed(name)
	limit := 2
	switch name {
	case "restore", "lose-masters", "rename-all", "slow", "abandon", "twin", "rebuild-zookeeper", "unshare":
		limit = 1 // they take long, and the last step is a restore too
	}
	if only, restricted := onlyWith[name]; restricted && h.kind != only {
		return false
	}
	return h.count(name) < limit && (a.after == "" || h.has(a.after))
}

// A failure ends a history, as a panic.
type failure struct {
	rule, detail string
	steps        int    // how many were begun
	transcript   string // the ends of the nodes' logs, and what the operator typed
}

// shrink removes steps for as long as the same rule is broken. A trial takes long and mostly waits,
// so try gets several histories at once, and returns the failure of each or nil.
func shrink(h history, f *failure, try func([]history) []*failure) (history, *failure) {
	for {
		h.steps = h.steps[:f.steps]
		var shorter []history
		for i := range h.steps {
			shorter = append(shorter, history{h.kind, slices.Delete(slices.Clone(h.steps), i, i+1)})
		}
		breaksRule := func(other *failure) bool { return other != nil && other.rule == f.rule }
		failures := try(shorter)
		first := slices.IndexFunc(failures, breaksRule)
		if first < 0 {
			return h, f
		}
		needed := history{kind: h.kind}
		for i, s := range h.steps {
			if !breaksRule(failures[i]) {
				needed.steps = append(needed.steps, s)
			}
		}
		if atOnce := try([]history{needed})[0]; breaksRule(atOnce) {
			h, f = needed, atOnce
		} else {
			h, f = shorter[first], failures[first]
		}
	}
}

func TestHistory_ReadsWhatItPrints(t *testing.T) {
	for seed := range uint64(100) {
		h, err := parseHistory(generate(seed).String())
		require.NoError(t, err)
		require.Equal(t, generate(seed), h)
	}
	for _, bad := range []string{"etcd: join", "init: explode", "init: move -1"} {
		_, err := parseHistory(bad)
		require.Error(t, err, bad)
	}
}

func TestShrink_KeepsOnlyTheNeededSteps(t *testing.T) {
	// The planted fault needs any move before a restore. Without a snapshot, another rule breaks.
	play := func(h history) *failure {
		for i, s := range h.steps {
			before := history{steps: h.steps[:i]}
			switch {
			case s.action != "restore":
			case !before.has("snapshot"):
				return &failure{rule: "other", steps: i + 1}
			case before.has("move"):
				return &failure{rule: "planted", steps: i + 1}
			}
		}
		return nil
	}
	h, err := parseHistory("init: join, snapshot, move, off, move, restore, on")
	require.NoError(t, err)
	h, f := shrink(h, play(h), func(list []history) (failures []*failure) {
		for _, h := range list {
			failures = append(failures, play(h))
		}
		return failures
	})
	require.Equal(t, "init: snapshot, move, restore", h.String())
	require.Equal(t, "planted", f.rule)
}
