package command

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/host/mountns"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation/isolationtest"
)

const root = "../../.."

// Sections that have a test of their own, apart from that of their page.
const (
	applySection           = "docs/cli.md#Apps and jobs from files"
	maintenanceSection     = "docs/operations.md#Maintenance"
	ownCertificatesSection = "docs/security.md#A cluster with your own certificates"
	serfSection            = "docs/migration.md#Gossip with Serf agents"
)

// manualText returns one of the sections above, or a page without them.
func manualText(t *testing.T, name string) string {
	page, _, _ := strings.Cut(name, "#")
	data, err := os.ReadFile(filepath.Join(root, page))
	require.NoError(t, err)
	separate := []string{applySection, maintenanceSection, ownCertificatesSection, serfSection}
	var parts []string
	for section := range strings.SplitSeq(string(data), "\n## ") {
		heading, _, _ := strings.Cut(section, "\n")
		id := page + "#" + heading
		if id == name || name == page && !slices.Contains(separate, id) {
			parts = append(parts, section)
		}
	}
	require.NotEmpty(t, parts, name)
	return strings.Join(parts, "\n## ")
}

// commandsOf are the commands in the sh blocks of manualText, each on one line and without comments.
func commandsOf(t *testing.T, page string) []string {
	var commands []string
	for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(manualText(t, page), -1) {
		joined := strings.ReplaceAll(block[1], "\\\n", " ")
		for line := range strings.Lines(joined) {
			line, _, _ = strings.Cut(line, "# ")
			if line = strings.Join(strings.Fields(line), " "); line != "" {
				commands = append(commands, line)
			}
		}
	}
	require.NotEmpty(t, commands, page)
	return commands
}

// shell runs a line of the documentation in the root of the repository.
func shell(t *testing.T, line string, env ...string) string {
	t.Helper()
	cmd := exec.Command("sh", "-c", line)
	cmd.Dir, cmd.Env = root, append(os.Environ(), env...)
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s: %s", line, out)
	return string(out)
}

// there is for commands that run everything, or what other tests run: that what they name exists.
func there(paths ...string) func(*testing.T, string) {
	return func(t *testing.T, _ string) {
		for _, p := range paths {
			found, err := filepath.Glob(filepath.Join(root, p))
			require.NoError(t, err)
			require.NotEmpty(t, found, p)
		}
	}
}

const (
	hardClusterTest = "internal/testutil/hardcluster/cluster_test.go"
	hardClusterPage = "internal/testutil/hardcluster/README.md"
)

// suiteComments returns the package comments that CONTRIBUTING.md links as the suites' instructions.
func suiteComments(t *testing.T) (comments string) {
	for _, link := range regexp.MustCompile(`\]\((\S+\.go)\)`).FindAllStringSubmatch(manualText(t, "CONTRIBUTING.md"), -1) {
		comment, _, _ := strings.Cut(manualText(t, link[1]), "\npackage ")
		comments += comment + "\n"
	}
	return comments
}

// TestEveryCommandOfTheDocumentationRuns fails for a command that is not in this table, and for an entry of the table that no page has.
func TestEveryCommandOfTheDocumentationRuns(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	table := map[string]func(t *testing.T, line string){
		"go test -tags integration ./election/zookeeper": there("election/zookeeper/*_test.go"),
		"go test ./internal/tests/command -run Reference -write-reference": func(t *testing.T, _ string) {
			require.NotNil(t, flag.Lookup("write-reference"))
		},
		"go test ./internal/tests/command -run Surface -grow-surface": func(t *testing.T, _ string) {
			require.NotNil(t, flag.Lookup("grow-surface"))
		},
		"go test -vet=off ./...":               there("go.mod"),
		"CGO_ENABLED=0 go test -vet=off ./...": there("go.mod"),
		"CGO_ENABLED=0 go run ./cmd/meros dev --demo": func(t *testing.T, line string) { // dev_test.go runs it
			shell(t, "CGO_ENABLED=0 go list -deps ./cmd/meros")
			require.NoError(t, parses(strings.Fields(line)[4:]))
		},
		"git diff internal/core/mastercore/testdata": there("internal/core/mastercore/testdata/*.txt"),
		".ci/run": func(t *testing.T, line string) {
			shell(t, "test -x .ci/run && bash -n .ci/run && .ci/run no-stage 2>&1 | grep -w 'lint api'")
		},
		".ci/soak 10": func(t *testing.T, line string) {
			shell(t, "bash -n .ci/soak; .ci/soak 0; test $? = 2")
		},
		"go install ./cmd/meros": func(t *testing.T, line string) {
			bin := t.TempDir()
			shell(t, line, "GOBIN="+bin)
			require.FileExists(t, filepath.Join(bin, "meros"))
		},
		"go test ./internal/core/mastercore -rewrite": func(t *testing.T, line string) {
			shell(t, line+" -run NoSuchTest") // the flag is known; nothing is written
		},
		"go run ./internal/sim/simulate -seeds 100 -hours 3": func(t *testing.T, line string) {
			require.Contains(t, shell(t, strings.Replace(strings.Replace(line, "100", "2", 1), "-hours 3", "-hours 0.1", 1)), "violations=0")
		},
		"go run ./internal/sim/simulate -seeds 1 -seed 42 -trace 1000": func(t *testing.T, line string) {
			require.Contains(t, shell(t, line), "violations=0")
		},
		"go run ./internal/sim/simulate -seeds 20 -crowded -slow": func(t *testing.T, line string) {
			require.Contains(t, shell(t, strings.Replace(line, "20", "1", 1)), "violations=0")
		},
		"go run ./internal/sim/simulate -scenario FILE -trace 400": func(t *testing.T, line string) {
			files, err := filepath.Glob("../../../internal/sim/testdata/regress/*.txt")
			require.NoError(t, err)
			require.NotEmpty(t, files)
			require.NotContains(t, shell(t, strings.Replace(line, "FILE", "./internal/sim/testdata/regress/"+filepath.Base(files[0]), 1)), "VIOLATION")
		},
		"go run ./internal/sim/simulate -bank -seed 1": func(t *testing.T, line string) {
			require.Contains(t, shell(t, line+" -plants all-is-well,another-boot"), "bugs=2 caught=2")
		},
		"go test ./internal/tests/synccluster -seed 7 -seeds 100": func(t *testing.T, line string) {
			shell(t, strings.Replace(line, "-seeds 100", "-seeds 1", 1))
		},
		"go test ./election/discovery -run Rejoin_Seeds -seeds 100": func(t *testing.T, line string) {
			shell(t, strings.Replace(line, "100", "1", 1))
		},
		"go test ./framework/launcher/internal/queue -run TestHistories -histories.seeds 500": func(t *testing.T, line string) {
			shell(t, strings.Replace(line, "500", "1", 1))
		},
		"go test -tags integration ./internal/tests/sharing -run Neighbour -neighbour.seeds 100": there("internal/tests/sharing/neighbour_test.go"),
		"go test ./framework/marathon -run Histories -histories.seeds 500": func(t *testing.T, line string) {
			shell(t, strings.Replace(line, "500", "1", 1))
		},
		"go test ./internal/tests/chronos -meros.seed=7":             there("internal/tests/chronos/*_test.go"),                                           // which all tests run
		"go run ./internal/tests/multihost/run -seed 7 -time 10m":    there("internal/tests/multihost/run/main.go", "internal/tests/multihost/*_test.go"), // which run it
		"go run ./internal/tests/multihost/run -embedded -only kill": there("internal/tests/multihost/run/main.go"),                                       // .ci/run runs all faults
		"go run ./internal/tests/multihost/run -partial -only link":  there("internal/tests/multihost/run/main.go"),
		"go run ./internal/bench": func(t *testing.T, line string) {
			require.Contains(t, shell(t, line), "e2e/offer")
		},
		"go run ./internal/bench e2e/offer": func(t *testing.T, line string) {
			require.Contains(t, shell(t, line+" -help"), "e2e/offer")
		},
	}
	for _, flags := range []string{"", " -timeout 1h -seed 7 -seeds 24 -shrink", " -v -history 'init: backup, lose 7'"} {
		table["go test -tags integration ./internal/tests/disasters"+flags] = there("internal/tests/disasters/*_test.go")
	}
	for _, flags := range []string{"", " -v -timeout 1h -seed 7 -seeds 4 -keep 2s"} {
		table["go test -tags integration ./internal/tests/capacity"+flags] = there("internal/tests/capacity/*_test.go")
	}
	for _, flags := range []string{" -since main", " -n 20 -seed 7 ./slave/internal/journal"} {
		table["go run ./internal/tests/mutate"+flags] = there("internal/tests/mutate/*_test.go") // which runs it on a small module
	}
	const scorecard = "go test ./internal/tests/scorecard -v -run "
	table[scorecard+"Compare -cells ."] = func(t *testing.T, line string) {
		require.Contains(t, shell(t, line+"/lock/pod"), "sums") // .ci/run plays all cells
	}
	table[scorecard+"Story -cells overload/sheds/pod"] = func(t *testing.T, line string) {
		require.Contains(t, shell(t, line), "4 serve:")
	}
	table[scorecard+"Story -cells bad-slave/gang"] = func(t *testing.T, line string) {
		require.Contains(t, shell(t, line), "fails every task")
	}
	table[scorecard+"Compare -cells . -rewrite"] = func(t *testing.T, line string) {
		shell(t, line+" -run NoSuchTest") // the flags are known; nothing is written
	}
	table["go test -tags integration ./internal/tests/deploys"] = there("internal/tests/deploys/*_test.go")
	table["go test ./framework/launcher -run 'TestDeploys$' -deploys.seed 100 -deploys.seeds 500"] = func(t *testing.T, line string) {
		shell(t, strings.Replace(line, "500", "1", 1))
	}
	table["go test ./internal/tests/owed -run TestWorlds -owed.seed 1000 -owed.seeds 500"] = func(t *testing.T, line string) {
		shell(t, strings.Replace(line, "-owed.seed 1000 -owed.seeds 500", "-owed.seed 1 -owed.seeds 1", 1))
	}
	table["go test ./internal/tests/owed -run Saved -v -owed.world FILE"] = func(t *testing.T, line string) {
		worlds, err := filepath.Glob("../owed/testdata/*.world")
		require.NoError(t, err)
		require.NotEmpty(t, worlds)
		require.Contains(t, shell(t, strings.Replace(line, "FILE", "testdata/"+filepath.Base(worlds[0]), 1)), "--- PASS")
	}
	for _, flags := range []string{"", " -embedded -detach"} {
		table["go run ./internal/tests/multihost/run -hard"+flags] = there(hardClusterTest) // which starts both
	}
	real := &hosts{t: t}
	seen := map[string]bool{}
	for _, page := range []string{"README.md", "CONTRIBUTING.md", hardClusterPage, ownCertificatesSection} {
		for _, line := range commandsOf(t, page) {
			if seen[line] = true; strings.HasPrefix(line, "meros ") {
				real.run(line)
				continue
			}
			if words := strings.Fields(line); words[0] == "lab" {
				tested, err := os.ReadFile(filepath.Join(root, hardClusterTest))
				require.NoError(t, err)
				require.Regexp(t, `"`+words[1]+`[ "]`, string(tested), "%s does not try %q", hardClusterTest, line)
				continue
			}
			require.Contains(t, table, line, "%s: nothing is known about this command", page)
			t.Log(line)
			table[line](t, line)
		}
	}
	instructions := suiteComments(t)
	for line, run := range table {
		if !seen[line] {
			require.True(t, strings.Contains(instructions, "//\t"+line), "no page or suite says %q", line)
			run(t, line)
		}
	}
	require.Equal(t, []string{"master", "slave", "run", "run", "run", "exec", "attach", "members", "explain"}, real.ran)
}

// mayHaveImages reports whether tasks of this machine's slaves can have images.
func mayHaveImages() bool { return os.Geteuid() == 0 && mountns.Detect() == nil }

// hosts run the manual's commands for real hosts on loopback.
type hosts struct {
	t         *testing.T
	ran       []string
	dir       string
	addresses *strings.Replacer
	tls       *strings.Replacer
	images    *strings.Replacer
}

func (h *hosts) prepare() {
	h.dir = folder(h.t)
	free := reservePorts(h.t, 4)
	h.addresses = strings.NewReplacer("10.0.0.1:5050", free[0], "10.0.0.2:5050", free[1], "10.0.0.3:5050", free[2], "10.0.0.4:5051", free[3])
	a := newAuthority(h.t)
	files := []string{"ca.pem", a.ca()}
	for holder, role := range map[string]string{"master": "master", "slave": "slave", "alice": "operator"} {
		cert, key := a.leaf(role + ".meros")
		files = append(files, holder+".pem", cert, holder+".key", key)
	}
	image := h.t.TempDir()
	if mayHaveImages() {
		image = isolationtest.Image{Programs: []string{"echo"}, Config: map[string]any{"Cmd": []string{"/bin/echo", "from", "the", "image"}}}.Write(h.t)
	}
	h.images = strings.NewReplacer("--image-registry registry.example.org", "--image-folder "+image, "registry.example.org/team/app:v1", "layout:"+image)
	h.tls = strings.NewReplacer(files...)
}

// arguments splits a line as a shell does.
func (h *hosts) arguments(line string) []string {
	cmd := exec.Command("sh", "-c", `set -- `+h.images.Replace(h.tls.Replace(h.addresses.Replace(line)))+`; printf '%s\0' "$@"`)
	out, err := cmd.Output()
	require.NoError(h.t, err)
	args := strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00")
	require.Equal(h.t, "meros", args[0])
	for _, a := range args {
		require.NotContains(h.t, a, "10.0.0.", "%s: an address that this test does not know", line)
		require.NotContains(h.t, a, "example.org", "%s: a host that this test does not know", line)
	}
	return args[1:]
}

func (h *hosts) run(line string) {
	if h.dir == "" {
		h.prepare()
	}
	t := h.t
	t.Log(line)
	command := strings.Fields(line)[1]
	h.ran = append(h.ran, command)
	switch command {
	case "master": // each of the three has its own address
		for _, own := range []string{"1", "2", "3"} {
			args := h.arguments(strings.Replace(line, "--listen 10.0.0.1:", "--listen 10.0.0."+own+":", 1))
			startNode(t, h.dir, "master-"+own, h.inside(args, "master-"+own)...)
		}
	case "slave":
		startNode(t, h.dir, "slave", h.inside(h.arguments(line), "slave")...)
	case "run":
		if strings.Contains(line, "--health-cmd") {
			out, errs, code := runMeros(t, h.arguments(strings.Replace(line, "sleep 15", "sleep 1", 1))...)
			require.Equal(t, 143, code, errs)
			require.Equal(t, "hi\n", out)
			require.Contains(t, errs, "it failed its health check 3 times in a row")
			break
		}
		out, errs, code := runMeros(t, h.arguments(line)...)
		switch image := strings.Contains(line, "--image"); {
		case image && mayHaveImages():
			require.Zero(t, code, errs)
			require.Equal(t, "from the image\n", out)
		case image:
			require.Equal(t, 1, code, errs)
			require.Contains(t, errs, "REASON_UNSUPPORTED")
		default:
			require.Equal(t, 3, code, errs)
			require.Equal(t, "hi\n", out)
		}
	case "exec", "attach": // of a task that is there
		args := h.arguments(line)
		flags := args[2 : slices.Index(args, "--tls-key")+2]
		waiting := background(t, slices.Concat([]string{"run"}, flags, []string{"--cpus", "0.1", "--mem", "64", "--", "sh", "-c", "while :; do echo tick; sleep 0.2; done"})...)
		testenv.Eventually(t, "the task prints", func() bool { return strings.Contains(waiting.stdout.String(), "tick\n") })
		for _, row := range list[taskRow](t, slices.Concat([]string{"tasks", "--state", "TASK_RUNNING"}, flags)...) {
			args[1] = row.ID
		}
		if command == "exec" {
			out, errs, code := runMeros(t, args...)
			require.Zero(t, code, errs)
			require.Regexp(t, `^[a-z]+\n$`, out)
		} else {
			seeing := background(t, args...)
			testenv.Eventually(t, "what it prints is seen", func() bool { return strings.Contains(seeing.stdout.String(), "tick\n") })
			require.NoError(t, seeing.cmd.Process.Signal(os.Interrupt))
			require.Equal(t, 130, seeing.wait())
		}
		waiting.end()
	case "members":
		testenv.Eventually(t, "three masters and a slave are listed", func() bool { // what is shown may be a moment old
			out, errs, code := runMeros(t, h.arguments(line)...)
			require.Zero(t, code, errs)
			return strings.Count(out, "\n") == 5
		})
	case "explain": // of a framework that is there
		args := h.arguments(line)
		command := append(append([]string{"run"}, args[2:]...), "--cpus", "1", "--mem", "64", "--", "sleep", "1000")
		waiting := background(t, command...)
		testenv.Eventually(t, "the framework is explained", func() bool {
			tasks := list[taskRow](t, append([]string{"tasks"}, args[2:]...)...)
			if len(tasks) == 0 {
				return false
			}
			args[1] = tasks[len(tasks)-1].FrameworkID
			out, errs, code := runMeros(t, args...)
			require.Zero(t, code, errs)
			return strings.Contains(out, args[1]+" in *")
		})
		require.NoError(t, waiting.cmd.Process.Signal(os.Interrupt))
		require.Equal(t, 130, waiting.wait())
	default:
		t.Errorf("%s: nothing is known about this command", line)
	}
}

// inside puts the work directory into the test's folder.
func (h *hosts) inside(args []string, name string) []string {
	i := slices.Index(args, "--work-dir")
	require.NotEqual(h.t, -1, i, "%q", args)
	require.True(h.t, strings.HasPrefix(args[i+1], "/var/lib/meros/"), "%q", args)
	return slices.Replace(slices.Clone(args), i+1, i+2, filepath.Join(h.dir, name))
}
