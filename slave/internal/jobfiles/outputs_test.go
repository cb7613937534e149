package jobfiles

import (
	"cmp"
	"errors"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/offer"
)

func TestOutputs_PatternsSkipTheSlavesFiles(t *testing.T) {
	root, err := os.OpenRoot(t.TempDir())
	require.NoError(t, err)
	defer root.Close()
	wanted := map[string]bool{"new": true, ".meros-mine": true, "stdout.txt": true, ".meros-tmp": false, ".meros-var-tmp": false,
		"stdout": false, "stderr.1": false, "stdout" + jobvars.LostSuffix: false, "stderr" + jobvars.GapSuffix: false, envelope.PageFile("c"): false}
	for name := range wanted {
		require.NoError(t, root.WriteFile(name, nil, 0o600))
	}
	var selection files.Selection
	require.NoError(t, new(Store).selectOutputs(&taskFiles{Files: &offer.Files{Outputs: []string{"*"}}, killed: t.Context()}, &selection, root))
	for name, want := range wanted {
		require.Equal(t, want, selection.Has(name), name)
	}
}

func TestSelectLogs_StoresAGapAsALoss(t *testing.T) {
	root, err := os.OpenRoot(t.TempDir())
	require.NoError(t, err)
	defer root.Close()
	for _, name := range []string{"stdout", "stdout.gap", "stderr", "stderr.gap", "stderr.lost"} {
		require.NoError(t, root.WriteFile(name, nil, 0o600))
	}

	var selection files.Selection
	require.NoError(t, selectLogs(&selection, root))
	require.True(t, selection.Has("stdout.lost"))
	require.True(t, selection.Has("stderr.lost"))
	require.True(t, selection.Has("stdout.gap"))
	require.True(t, selection.Has("stderr.gap"))
}

func TestOutputs_PatternsSkipUnchangedInputs(t *testing.T) {
	r := newInputRig(t)
	then := time.Date(2020, 1, 2, 3, 4, 5, 6000, time.UTC)
	ref := r.store(files.KindFile, "old")
	entries := []files.Entry{{Path: "d", Mode: 0o755, Modified: then.UnixNano()}, {Path: "timeless", Mode: 0o644, Ref: ref}}
	for _, name := range []string{"kept", "named", "rewritten", "backdated", "d/kept", "e/kept"} {
		entries = append(entries, files.Entry{Path: name, Mode: 0o644, Ref: ref, Modified: then.UnixNano()})
	}
	sandbox, err := r.provide(r.tree(entries...))
	require.NoError(t, err)
	root, err := os.OpenRoot(sandbox)
	require.NoError(t, err)
	defer root.Close()
	for _, name := range []string{"d", "d/kept"} {
		info, err := root.Stat(name)
		require.NoError(t, err)
		require.Equal(t, then, info.ModTime().UTC(), name)
	}
	task := r.s.of(sandbox)
	task.Outputs = []string{"*", "named"}
	var selection files.Selection
	require.ErrorContains(t, r.s.selectOutputs(task, &selection, root), "only inputs that are unchanged")

	for name, text := range map[string]string{"rewritten": "old", "backdated": "new", "d/new": ""} {
		require.NoError(t, root.WriteFile(name, []byte(text), 0o644))
	}
	require.NoError(t, root.Chtimes("backdated", then, then))
	require.NoError(t, r.s.selectOutputs(task, &selection, root))
	for _, name := range []string{"named", "rewritten", "backdated", "d/new"} {
		require.True(t, selection.Has(name), name)
	}
	for _, name := range []string{"kept", "timeless", "d/kept", "e"} {
		require.False(t, selection.Has(name), name)
	}
}

// A link through $HOME stays inside the sandbox. Any other absolute link is not followed.
func TestOutputs_AbsoluteLinks(t *testing.T) {
	r := newInputRig(t)
	r.s.env.SandboxLinks = func(container string) []string { return []string{"/short/" + container} }
	sandbox, outside := t.TempDir(), t.TempDir()
	require.NoError(t, os.WriteFile(sandbox+"/file", nil, 0o644))
	require.NoError(t, os.WriteFile(outside+"/file", nil, 0o644))
	require.NoError(t, os.Symlink("/short/c/./file", sandbox+"/home"))
	require.NoError(t, os.Symlink(outside, sandbox+"/out"))
	r.s.Expect("c", sandbox, &offer.Files{Outputs: []string{"home"}})

	for output, stored := range map[string]bool{"home": true, "out": false, "out/file": false, "out/*": false} {
		task := r.s.of("c")
		task.Outputs = []string{output}
		selected := errors.New("selected")
		_, err := r.s.upload(t.Context(), task, func(selection *files.Selection, root *os.Root) error {
			return cmp.Or(r.s.selectOutputs(task, selection, root), selected)
		})
		require.Equal(t, stored, errors.Is(err, selected), "%s: %v", output, err)
	}
}

func TestOutputs_APatternInAnInputDirectorySkipsNothing(t *testing.T) {
	r := newInputRig(t)
	ref := r.store(files.KindFile, "old")
	sandbox, err := r.provide(r.tree(files.Entry{Path: "data/a.csv", Mode: 0o644, Ref: ref}, files.Entry{Path: "data/b.txt", Mode: 0o644, Ref: ref}))
	require.NoError(t, err)
	root, err := os.OpenRoot(sandbox)
	require.NoError(t, err)
	defer root.Close()
	stored := func(pattern string) (names []string, err error) {
		task, selection := r.s.of(sandbox), new(files.Selection)
		task.Outputs = []string{pattern}
		err = r.s.selectOutputs(task, selection, root)
		return slices.DeleteFunc([]string{"data/a.csv", "data/b.txt", "data/new.csv"}, func(name string) bool { return !selection.Has(name) }), err
	}

	_, err = stored("data/*.csv")
	require.ErrorContains(t, err, "only inputs that are unchanged")

	require.NoError(t, root.WriteFile("data/new.csv", nil, 0o644))
	for pattern, want := range map[string][]string{
		"data/*.csv": {"data/a.csv", "data/new.csv"},
		"*/*.csv":    {"data/new.csv"},
		"**/*.csv":   {"data/new.csv"},
	} {
		got, err := stored(pattern)
		require.NoError(t, err, pattern)
		require.Equal(t, want, got, pattern)
	}
}
