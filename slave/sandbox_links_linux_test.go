package slave

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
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

// TMPDIR is a short path to the sandbox, which outlasts the slave's restart and goes with the sandbox.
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
			require.NoError(t, os.Symlink(sandbox+"-deleted", stale))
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
			s.stop()

			s = startSlave(t, cfg)
			<-s.Ready()
			require.FileExists(t, link+"/a")
			testenv.Eventually(t, "the link is removed", func() bool {
				_, err := s.deleteSandbox(t.Context(), sandbox)
				return err == nil && len(globbed(link)) == 0
			})
			s.stop()
		})
	}
}

func TestSandboxLinks_ParentListsOnlyTheOwnSandbox(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	network := memtransport.New()
	m := newMaster(t, network, "master:5050", 1)
	dir := workDir(t)
	s := startSlave(t, Config{WorkDir: dir, Masters: []string{"master:5050"}, Network: network})
	take(t, "a registration", m.register)

	for _, id := range []offer.TaskID{"first", "second"} {
		m.send(launch(command(id, `own=$(basename "$PWD"); echo kept >result && ln -s "$PWD/result" latest &&
[ "$(ls -A ..)" = $own ] && tar -C .. -cf /dev/null $own/result && find "$PWD" -execdir true {} +`)))
		sandbox := m.state(id, offer.Running).Container.Sandbox
		m.state(id, offer.Finished)

		text, err := os.ReadFile(sandbox + "/latest")
		require.NoError(t, err)
		require.Equal(t, "kept\n", string(text))
	}
	s.stop()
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
	require.NoError(t, (&sandboxLinks{inRun: run + "/ours", inWorkDir: t.TempDir() + "/"}).Recover(t.Context(), nil))
	require.Equal(t, []string{run + "/theirs-c"}, globbed(run+"/*"))
}

// A task's ID is used twice, and a restarted slave prepares the second container again.
func TestSandboxLinks_FollowAnArchivedSandbox(t *testing.T) {
	l := newStillLife(t)
	links := &l.sandboxLinks
	links.inWorkDir = t.TempDir() + "/"
	for _, container := range []string{"first", "second", "second"} {
		spec := &isolation.Spec{Container: container, Sandbox: l.workDir.Path + "/slaves/s/frameworks/f/tasks/t"}
		require.NoError(t, (&sandboxes{s: l.Slave}).create(spec))
		require.NoError(t, links.Prepare(t.Context(), spec, &isolation.Plan{}))
		require.NoError(t, os.WriteFile(links.paths(container)[0]+"/"+container, nil, 0o600))
		require.FileExists(t, spec.Sandbox+"/"+container)
	}
	require.FileExists(t, links.paths("first")[0]+"/first")

	l.now = l.now.Add(2 * l.cfg.SandboxAge)
	l.usage = 1
	require.Equal(t, 3, l.collectOnce(t.Context()))
	require.Empty(t, globbed(links.inWorkDir+"*"))
	require.Empty(t, links.bySandbox)
}

func TestSandboxLinks_InRunAreLimited(t *testing.T) {
	links := &sandboxLinks{inRun: t.TempDir() + "/ours"}
	running := &isolation.Spec{Container: "running", Sandbox: t.TempDir()}
	kept := makeLink(links.inRun, running)
	ended := makeLink(links.inRun, &isolation.Spec{Container: "ended", Sandbox: t.TempDir()})
	require.NoError(t, links.Recover(t.Context(), []isolation.Recovered{{Spec: running}}))

	for n := range maxEndedInRun - 1 {
		require.NoError(t, links.Cleanup(t.Context(), strconv.Itoa(n)))
	}
	require.FileExists(t, ended)
	require.NoError(t, links.Cleanup(t.Context(), "one more"))
	require.Equal(t, []string{kept}, globbed(links.inRun+"*"))
}
