package slave

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/namespace"
	"github.com/meros-project/meros/offer"
)

// TMPDIR is a short path to the sandbox, which outlasts the slave's restart and goes with the task.
func TestSandboxLinks(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	long := strings.Repeat("x", 60)
	for name, c := range map[string]struct {
		cfg          Config
		suffix, want string // of the work directory, and of the link's directory
	}{
		"Default":      {want: "/work/links"},
		"Long":         {suffix: long, want: runLinksDir},
		"NoNamespaces": {Config{Isolators: []string{"process"}}, long, runLinksDir},
		"RunIsHidden":  {Config{Namespace: namespace.Config{Hidden: []string{"/run"}}}, long, long + "/links"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			network := memtransport.New()
			m := newMaster(t, network, "master:5050", 1)
			cfg := c.cfg
			cfg.WorkDir, cfg.Masters, cfg.Network = workDir(t)+c.suffix, []string{"master:5050"}, network
			cfg.RuntimeDir = workDir(t) // or else a long work directory leaves one in /tmp
			s := startSlave(t, cfg)
			take(t, "a registration", m.register)

			// ln fails across mounts, as a rename does. find, like cp -r and tar, stops at a link.
			m.send(launch(command("t", `echo $TMPDIR $HOME $(pwd -P) $MESOS_SANDBOX $MESOS_DIRECTORY; until [ -e end ]; do sleep 0.05; done
: >$TMPDIR/a && ln $HOME/a b && ln $(cat end)/a c && ! rm ${TMPDIR%/.} && find $HOME -name a | grep -q /a$`)))
			sandbox := m.state("t", offer.Running).Container.Sandbox
			testenv.Eventually(t, "the task has printed", func() bool { return stdoutOf(t, cfg.WorkDir, "t") != "" })
			paths := strings.Fields(stdoutOf(t, cfg.WorkDir, "t"))
			link := filepath.Clean(paths[0])
			s.stop()

			require.True(t, strings.HasSuffix(filepath.Dir(link), c.want), link)
			stale := link + "0"
			require.NoError(t, os.Symlink(sandbox, stale))
			s = startSlave(t, cfg)
			<-s.Ready()
			require.NoError(t, os.WriteFile(link+"/end.new", []byte(sandbox), 0o644), "the host has the path too")
			require.NoError(t, os.Rename(sandbox+"/end.new", sandbox+"/end"))
			m.state("t", offer.Finished)

			if cfg.Isolators == nil {
				require.Equal(t, []string{link, link, link, link, link}, paths)
			} else {
				require.Equal(t, []string{link + "/.", sandbox, sandbox, sandbox, sandbox}, paths)
			}
			require.NoFileExists(t, stale)
			testenv.Eventually(t, "the link is removed", func() bool { return len(globbed(link)) == 0 })
			s.stop()
		})
	}
}

func TestSandboxLinks_WhichValuesAreReplaced(t *testing.T) {
	links := sandboxLinks{inWorkDir: t.TempDir() + "/"}
	link := links.paths("c")[0]
	defaults := []string{"HOME=/sandbox", "TMPDIR=/sandbox", "MESOS_SANDBOX=/sandbox", "MESOS_DIRECTORY=/chosen"}
	prepare := func(image *offer.Image, namespaces *isolation.Namespaces, program string) []string {
		plan := &isolation.Plan{Argv: []string{program}, Environment: slices.Clone(defaults), Namespaces: namespaces}
		require.NoError(t, links.Prepare(t.Context(), &isolation.Spec{Container: "c", Sandbox: "/sandbox", Image: image}, plan))
		return plan.Environment
	}
	mounted := func() *isolation.Namespaces { return &isolation.Namespaces{Among: "/"} }

	require.Equal(t, []string{"HOME=" + link, "TMPDIR=" + link, "MESOS_SANDBOX=" + link, "MESOS_DIRECTORY=/chosen"}, prepare(nil, mounted(), "true"))
	require.Equal(t, []string{"HOME=/sandbox", "TMPDIR=" + link + "/.", "MESOS_SANDBOX=/sandbox", "MESOS_DIRECTORY=/chosen"}, prepare(nil, nil, "true"))
	require.Equal(t, defaults, prepare(&offer.Image{}, mounted(), "true"))
	require.Equal(t, defaults, prepare(nil, mounted(), jobvars.SlurmAgent))

	links.inWorkDir = "/dev/null/links/"
	require.Equal(t, defaults, prepare(nil, mounted(), "true"), "without a link")
}

func TestSandboxLinks_AreNotPutUnderAVolume(t *testing.T) {
	require.True(t, canReach(&isolation.Plan{Mounts: []isolation.Mount{{Target: "run"}, {Target: "/run/key"}}}, runLinksDir))
	require.False(t, canReach(&isolation.Plan{Mounts: []isolation.Mount{{Target: "/run"}}}, runLinksDir))
}

func TestSandboxLinks_OfOtherSlavesStay(t *testing.T) {
	run := t.TempDir()
	require.NoError(t, os.Symlink("/sandbox", run+"/ours-c"))
	require.NoError(t, os.Symlink("/sandbox", run+"/theirs-c"))
	require.NoError(t, sandboxLinks{inRun: run + "/ours", inWorkDir: t.TempDir() + "/"}.Recover(t.Context(), nil))
	require.Equal(t, []string{run + "/theirs-c"}, globbed(run+"/*"))
}
