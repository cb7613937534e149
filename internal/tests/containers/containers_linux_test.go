//go:build integration

package containers

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/client"
)

const example = "../../../examples/replicated"

// builds are the paths of the command and of two versions of the example.
type builds struct{ meros, old, new string }

func TestContainers(t *testing.T) {
	testenv.Root(t)
	testenv.Programs(t, "runc", "tini", "curl")
	dir := t.TempDir()
	build := func(version string) string {
		path := filepath.Join(dir, version)
		require.NoError(t, harness.Build(t.Context(), path, "./examples/replicated", "-X main.version="+version))
		return path
	}
	b := builds{meros: filepath.Join(dir, "meros"), old: build("old"), new: build("new")}
	require.NoError(t, harness.BuildMeros(t.Context(), b.meros))
	t.Run("Compose", func(t *testing.T) { testCompose(t, b) })
	t.Run("StatefulSet", func(t *testing.T) { testStatefulSet(t, b) })
}

type probe struct {
	HTTPGet struct{ Path string } `yaml:"httpGet"`
}

// A podContainer has the fields of a StatefulSet's container that the test's platform understands.
type podContainer struct {
	Args      []string
	Liveness  probe `yaml:"livenessProbe"`
	Readiness probe `yaml:"readinessProbe"`
	Resources struct{ Limits struct{ CPU, Memory string } }
	Mounts    []struct {
		Path string `yaml:"mountPath"`
	} `yaml:"volumeMounts"`
}

func testStatefulSet(t *testing.T, b builds) {
	t.Parallel()
	var set struct {
		Spec struct {
			ServiceName string `yaml:"serviceName"`
			Template    struct {
				Spec struct{ Containers []podContainer }
			}
		}
	}
	require.NoError(t, yaml.Unmarshal([]byte(readFile(t, example+"/statefulset.yaml")), &set))
	template := set.Spec.Template.Spec.Containers[0]
	var millicpus float64
	_, err := fmt.Sscanf(template.Resources.Limits.CPU, "%fm", &millicpus)
	require.NoError(t, err)
	pod := func(name, secret string) service {
		return service{Hostname: name, Command: template.Args, ReadOnly: true, CPUs: millicpus / 1000, MemLimit: template.Resources.Limits.Memory,
			Volumes: []string{name + ":" + template.Mounts[0].Path, secret + ":" + template.Mounts[1].Path + ":ro", "backups:" + template.Mounts[2].Path}}
	}
	p := newPlatform(t, b.meros)
	startAll := func(order ...int) {
		for _, i := range order {
			p.start(pod(replicas[i], "secret"), b.old)
		}
	}
	awaitProbes := func() {
		for _, name := range replicas {
			require.Empty(t, p.await("GET", name, template.Liveness.HTTPGet.Path, ""))
			require.Empty(t, p.await("GET", name, template.Readiness.HTTPGet.Path, ""))
		}
	}
	const result = `{"words":3,"version":"old"}`

	began := time.Now()
	startAll(0, 1, 2)
	p.await("PUT", "replica-0", "/jobs/first", `"one two three"`)
	require.Equal(t, result, p.await("GET", "replica-0", "/jobs/first", ""))
	t.Log("from the start to the first result:", time.Since(began))
	awaitProbes()

	began = time.Now()
	for _, name := range replicas {
		p.signal(name, "TERM")
	}
	for _, name := range replicas {
		require.Zero(t, p.awaitExit(name))
	}
	t.Log("all have stopped after", time.Since(began))
	startAll(1, 2, 0)
	awaitProbes()
	require.Equal(t, result, p.await("GET", "replica-2", "/jobs/first", ""))
	master := p.connect("." + set.Spec.ServiceName)["replica-0"]
	checkOrdinarySlave(p, master)
	checkPrivilegedSlave(p, master)

	p.stop("replica-2")
	p.writeFile(p.path("volumes/wrong/cluster"), rand.Text()+rand.Text())
	p.writeFile(p.path("volumes/wrong/backup-key"), readFile(t, p.path("volumes/secret/backup-key")))
	misconfigured := pod("replica-2", "wrong")
	misconfigured.Volumes[0] = "empty:/data"
	log := p.start(misconfigured, b.old).log
	require.Equal(t, 1, p.awaitExit("replica-2"))
	require.Contains(t, readFile(t, log), "different secret")
	awaitProblem(t, master, "replica-refused", "replica-2")

	t.Log("all three volumes are lost")
	p.stop("replica-0")
	p.stop("replica-1")
	for _, name := range replicas {
		require.NoError(t, os.RemoveAll(p.path("volumes", name)))
	}
	startAll(0, 1, 2)
	testenv.Eventually(t, "the replicas wait", func() bool { return strings.Contains(readFile(t, p.running["replica-1"].log), "holds backups") })
	restore := slices.Concat([]string{"exec", p.running["replica-1"].id, "/replicated", "-restore=/secret/private-key"}, template.Args)
	p.output(restore...)
	awaitProblem(t, p.connect("." + set.Spec.ServiceName)["replica-0"], "cluster-on-hold", "")
	resumeAsInReadme(p, "replica-0."+set.Spec.ServiceName)
	p.await("PUT", "replica-0", "/jobs/restored", `"one two three"`)
	require.Equal(t, result, p.await("GET", "replica-0", "/jobs/restored", ""))
}

// resumeAsInReadme runs the README's command in replica-0, whose master has the given name.
func resumeAsInReadme(p *platform, host string) {
	require.Regexp(p.t, `(?m)^COPY --from=build .*/meros /$`, readFile(p.t, example+"/Dockerfile"))
	line := regexp.MustCompile(`(?m)^docker compose exec replica-0 (/meros resume .*)`).FindStringSubmatch(readFile(p.t, example+"/README.md"))
	require.NotNil(p.t, line)
	testenv.Eventually(p.t, "the admin's token", func() bool {
		_, err := os.Stat(p.path("volumes/replica-0/admin.token"))
		return err == nil
	})

	command := strings.Fields(strings.ReplaceAll(line[1], "replica-0", host) + " --yes")
	require.Contains(p.t, p.output(append([]string{"exec", p.running["replica-0"].id}, command...)...), "the cluster is resumed")
}

func awaitProblem(t *testing.T, master *client.Client, code, text string) {
	testenv.Eventually(t, "the problem "+code, func() bool {
		problems, err := master.Problems(t.Context())
		require.NoError(t, err)
		return slices.ContainsFunc(problems, func(p client.ClusterProblem) bool { return p.Code == code && strings.Contains(p.String(), text) })
	})
}

func requireSize(t *testing.T, s client.Slave, cpus, mem float64) {
	require.Equal(t, cpus, s.Resources["cpus"], s.Hostname)
	require.Equal(t, mem, s.Resources["mem"], s.Hostname)
}
