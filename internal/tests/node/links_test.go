package node_test

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

const module = "github.com/meros-project/meros"

// A program that imports only one of the three basic packages does not pay for the node, Raft, the
// other two, the bundled frameworks or the console. A new module in these lists is a decision.
func TestBasicPackagesLinkLittle(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	common := []string{module, "github.com/vmihailenco/", "go.etcd.io/bbolt", "golang.org/x/sys", "golang.org/x/text"}
	metrics := []string{"github.com/prometheus/", "github.com/beorn7/perks", "github.com/cespare/xxhash", "github.com/munnerz/goautoneg",
		"github.com/pandatix/go-abnf", "google.golang.org/protobuf", "golang.org/x/time"}
	isolation := []string{"github.com/landlock-lsm/", "kernel.org/pub/linux/libs/security/libcap/psx", "github.com/moby/sys/capability",
		"github.com/vishvananda/", "github.com/klauspost/compress", "github.com/ulikunitz/xz", "golang.org/x/net"}
	backups := []string{"filippo.io/age", "filippo.io/hpke", "golang.org/x/crypto"}
	heavy := []string{"", "/framework", "/master", "/slave", "/election/raft", "/election/zookeeper", "/election/discovery",
		"/framework/marathon", "/framework/chronos", "/framework/launcher", "/master/console", "/internal/api/console", "/internal/sim"}
	for pkg, modules := range map[string][]string{
		"/framework": common,
		"/master":    slices.Concat(common, metrics, backups),
		"/slave":     slices.Concat(common, metrics, isolation, []string{"github.com/miekg/dns"}),
	} {
		out, err := exec.Command("go", "list", "-deps", "-f", "{{with .Module}}{{$.ImportPath}}{{end}}", module+pkg).Output()
		require.NoError(t, err)
		linked := strings.Fields(string(out))
		require.Contains(t, linked, module+pkg)
		for _, dep := range linked {
			allowed := slices.ContainsFunc(modules, func(m string) bool { return strings.HasPrefix(dep, m) })
			assert.True(t, allowed, "%s links %s", pkg, dep)
		}
		for _, h := range heavy {
			assert.False(t, h != pkg && slices.Contains(linked, module+h), "%s links %s", pkg, module+h)
		}
	}
}
