//go:build integration && soak

package disasters

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// onCommand plants a bug in the commands that begin with some words.
func onCommand(words string, change func(w *world, args []string) []string) plantedBug {
	return plantedBug{arguments: func(w *world, args []string) []string {
		if !hasPrefix(args, strings.Fields(words)...) {
			return args
		}
		return change(w, slices.Clone(args))
	}}
}

func doNothing(*world, []string) []string { return []string{"--help"} }

func misprinting(oldAndNew ...string) plantedBug {
	return plantedBug{output: strings.NewReplacer(oldAndNew...)}
}

var hidesDoubts = misprinting(`"backup-missing"`, `"other"`, `"backup-unreachable"`, `"other"`)

var plantedBugs = []struct {
	name, history, rule string
	bug                 plantedBug
}{
	{"TrustsAnUnsharedPlace", "init: backup, unshare", ruleRestorable, hidesDoubts},
	{"TrustsAnEmptiedPlace", "init: backup, empty", ruleUnseen, hidesDoubts},
	{"HidesAnAbsentSlave", "init: off 1", ruleNamed, misprinting(`"problem_details"`, `"other"`)},
	{"AdvisesAnUnknownFlag", "init: backup, empty 1", ruleAdvice, misprinting("--forget-missing", "--forget")},
	{"IgnoresARevocation", "init: revoke", ruleRevoked, onCommand("ca revoke", doNothing)},
	{"StaysOnHold", "init: backup, restore", ruleWork, onCommand("resume", doNothing)},
	{"KeepsFailedAttempts", "init: backup, fill", ruleFull, onCommand("backup create", func(w *world, args []string) []string {
		check(os.MkdirAll(filepath.Join(w.backups.find("data/*")[0], "20260101T000000Z-aaaaaa"), 0o700))
		return args
	})},
	{"RestoresAnOlderBackup", "init: backup, abandon", ruleLost, onCommand("backup restore", func(w *world, args []string) []string {
		if i := slices.Index(args, w.backups.chosen(0).id); i >= 0 {
			args[i] = w.backups.all[0].id
		}
		return args
	})},
	{"GuessesABackup", "init: backup, abandon", ruleGuessed, onCommand("backup restore", func(w *world, args []string) []string {
		if id := w.backups.all[0].id; !slices.Contains(args, id) {
			return append(args, id)
		}
		return args
	})},
	{"DestroysAVolume", "init: backup", ruleDestroyed, onCommand("backup verify", func(w *world, args []string) []string {
		check(os.Rename(w.database.dir, w.newPath("destroyed")))
		return args
	})},
	{"FoundsBesideBackups", "replicas: backup, lose-masters", ruleFounded, onCommand("master", func(w *world, args []string) []string {
		if len(w.backups.all) > 0 {
			return args[:slices.Index(args, "--backup")]
		}
		return args
	})},
	{"AdmitsATwin", "replicas: backup, twin", ruleCrossed, onCommand("master", func(w *world, args []string) []string {
		args[slices.Index(args, "--secret-file")+1] = w.original.secretFile
		return args
	})},
}

// TestPlantedBugs expects each bug to break its rule. Half of them take the whole of -wait.
func TestPlantedBugs(t *testing.T) {
	sound := newPlayer(t)
	var running sync.WaitGroup
	for _, c := range plantedBugs {
		running.Go(func() {
			t.Run(c.name, func(t *testing.T) {
				h, err := parseHistory(c.history)
				require.NoError(t, err)
				p := sound
				p.bug = c.bug
				_, f := p.play(t, h)
				require.NotNil(t, f, "no rule is broken")
				require.Equal(t, c.rule, f.rule, "%s\n%s", f.transcript, f.detail)
				require.Equal(t, len(h.steps), f.steps, f.detail)
			})
		})
	}
	running.Wait()
}
