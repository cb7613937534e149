package jobfiles

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

// A rankWatch finds the files of a gang's rank that would be lost, because only the first rank's
// outputs are stored; see jobvars.Unstored. It is kept in a file, so that it outlives the slave.
type rankWatch struct {
	Sandbox string
	Outputs []string
	// Provided has the matches that were there before the rank started: inputs and URIs.
	Provided map[string]fileStamp
	// Script is the job's script, which every rank writes, or empty.
	Script string

	killed atomic.Bool
}

type fileStamp struct{ Size, Modified int64 }

// Ranks returns the isolator that begins a rankWatch. It must follow all others that provide files.
func (s *Store) Ranks() isolation.Isolator { return rankWatcher{inputProvider{s}} }

type rankWatcher struct{ inputProvider }

func (rankWatcher) Name() string { return "ranks" }

func (rankWatcher) Provides(spec *isolation.Spec) bool {
	return variableOf(spec, jobvars.Unstored) != ""
}

func variableOf(spec *isolation.Spec, name string) string {
	if spec.Command == nil {
		return ""
	}
	all := spec.Command.Environment
	if i := slices.IndexFunc(all, func(v offer.Variable) bool { return v.Name == name }); i >= 0 {
		return all[i].Value
	}
	return ""
}

func (p rankWatcher) Provide(ctx context.Context, spec *isolation.Spec, _ *isolation.Plan) error {
	w := &rankWatch{Sandbox: spec.Sandbox, Provided: map[string]fileStamp{}, Script: variableOf(spec, jobvars.Script)}
	if json.Unmarshal([]byte(variableOf(spec, jobvars.Unstored)), &w.Outputs) != nil || len(w.Outputs) > offer.MaxOutputs {
		return fmt.Errorf("the variable %s is malformed (allowed: a JSON array of at most %d paths)", jobvars.Unstored, offer.MaxOutputs)
	}
	for name, stamp := range w.matches(ctx) {
		w.Provided[name] = stamp
	}
	p.s.ranks.Store(spec.Container, w)

	text, _ := json.Marshal(w) // plain data
	if err := os.MkdirAll(p.s.ranksDir(), 0o700); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(p.s.ranksDir(), spec.Container), text, 0o600)
}

func (s *Store) ranksDir() string { return filepath.Join(s.env.Dir, "ranks") }

// loadRanks takes over the watches of the slave's earlier run.
func (s *Store) loadRanks() {
	entries, _ := os.ReadDir(s.ranksDir()) // it may be missing
	for _, e := range entries {
		path, w := filepath.Join(s.ranksDir(), e.Name()), new(rankWatch)
		text, _ := os.ReadFile(path)
		_ = json.Unmarshal(text, w) // after a power cut it may be empty, but then its task is gone too
		if _, err := os.Lstat(w.Sandbox); err != nil {
			_ = os.Remove(path)
			continue
		}
		s.ranks.Store(e.Name(), w)
	}
}

func (s *Store) rankOf(container string) *rankWatch {
	v, _ := s.ranks.Load(container)
	w, _ := v.(*rankWatch)
	return w
}

// matches yields what the outputs name, with the contents of directories instead of the directories:
// often every rank makes one that only the first writes to. It skips what cannot be searched.
func (w *rankWatch) matches(ctx context.Context) iter.Seq2[string, fileStamp] {
	return func(yield func(string, fileStamp) bool) {
		root, err := os.OpenRoot(w.Sandbox)
		if err != nil {
			return
		}
		defer root.Close()

		selection, stopped := &files.Selection{Context: ctx}, false
		visit := func(name string, entry fs.DirEntry, err error) error {
			if stopped || ctx.Err() != nil {
				return fs.SkipAll
			}
			if err != nil || !entry.Type().IsRegular() || reservedName().MatchString(name) {
				return nil
			}
			if info, err := entry.Info(); err == nil {
				stopped = !yield(name, fileStamp{info.Size(), info.ModTime().UnixNano()})
			}
			return nil
		}
		for _, output := range w.Outputs {
			names, _ := findOutput(selection, root, output)
			for _, name := range names {
				_ = fs.WalkDir(root.FS(), name, visit) // visit returns no error
			}
		}
	}
}

func (w *rankWatch) isScript(name string, stamp fileStamp) bool {
	if w.Script == "" || stamp.Size != int64(len(w.Script)) || filepath.Base(name) != name {
		return false
	}

	file, err := os.OpenInRoot(w.Sandbox, name)
	if err != nil {
		return false
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, stamp.Size))
	return err == nil && string(text) == w.Script
}

// judge adds to a rank's end that the rank has written a file which is not stored.
func (w *rankWatch) judge(ctx context.Context, ev *slavecore.Exited) {
	for name, stamp := range w.matches(ctx) {
		provided, found := w.Provided[name]
		if found && provided == stamp || w.isScript(name, stamp) {
			continue
		}

		message := fmt.Sprintf("it has written the output %.200q, but a gang stores only the outputs of rank 0; "+
			"let only rank 0 write them, or use an array or a shared file system", name)
		ev.Result = []byte(jobvars.UnstoredPrefix + message)
		switch succeeded := ev.Known && ev.Exit.Success() && ev.Reason == offer.ReasonNone; {
		case succeeded && w.killed.Load(): // the kill stays the cause; a result would make it count as finished
			ev.Known = false
		case succeeded:
			ev.Reason, ev.Message = offer.ReasonCommandExecutorFailed, message
		}
		return
	}
}
