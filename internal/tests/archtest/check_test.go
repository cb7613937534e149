package archtest

import (
	"go/ast"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	_ "github.com/meros-project/meros/internal/testutil/lazygc"
)

// loadTree parses the module once for all tests, which must not change the result.
var loadTree = sync.OnceValues(func() ([]file, error) { return load(filepath.Join("..", "..", ".."), isProduct) })

func tree(t *testing.T) []file {
	t.Helper()
	files, err := loadTree()
	require.NoError(t, err)
	require.Greater(t, len(files), 20, "the tree was not found")
	return files
}

func TestThePureHeartTheDoorsAndTheArrows(t *testing.T) {
	for _, line := range check(tree(t)) {
		t.Error(line)
	}
}

func TestDependenciesDoNotShowInPublicSignatures(t *testing.T) {
	for _, line := range foreignInSignatures(tree(t)) {
		t.Error(line)
	}
}

// A package that is moved must not silently lose its rules.
func TestRules_NameOnlyPackagesThatExist(t *testing.T) {
	patterns := slices.Concat(pure, slices.Collect(maps.Keys(pureExceptions)))
	for _, importers := range doors {
		patterns = append(patterns, importers...)
	}
	for _, b := range bans {
		patterns = slices.Concat(patterns, b.from, b.except, b.to)
	}
	for _, rule := range unlinked {
		patterns = append(patterns, rule.from...)
	}

	files := tree(t)
	for _, pattern := range patterns {
		if !slices.ContainsFunc(files, func(f file) bool { return matches(pattern, f.pkg) }) {
			t.Errorf("a rule names %q, which matches no package", pattern)
		}
	}
}

func TestEveryPackageExplainsItself(t *testing.T) {
	documented, folders := map[string]bool{}, map[string]bool{}
	for _, f := range tree(t) {
		folders[f.pkg] = true
		documented[f.pkg] = documented[f.pkg] || f.syntax.Doc != nil
	}
	for folder := range folders {
		require.True(t, documented[folder], "package %q has no package comment", folder)
	}
}

func TestEveryExportedNameHasASentence(t *testing.T) {
	for _, f := range tree(t) {
		if strings.HasPrefix(f.pkg, "internal/") || strings.HasPrefix(f.pkg, "cmd/") || strings.HasPrefix(f.pkg, "examples/") {
			continue
		}
		for _, decl := range f.syntax.Decls {
			switch d := decl.(type) {
			case *ast.FuncDecl:
				if d.Name.IsExported() && (d.Recv == nil || exportedReceiver(d.Recv)) && d.Doc == nil {
					t.Errorf("%s: func %s has no comment", f.name, d.Name.Name)
				}
			case *ast.GenDecl:
				for _, spec := range d.Specs {
					if s, ok := spec.(*ast.TypeSpec); ok && s.Name.IsExported() && d.Doc == nil && s.Doc == nil && s.Comment == nil {
						if len(d.Specs) == 1 {
							t.Errorf("%s: type %s has no comment", f.name, s.Name.Name)
						}
					}
				}
			}
		}
	}
}

func TestEveryFieldOfAConfigSaysItsDefaultOrThatItIsRequired(t *testing.T) {
	for _, line := range silentConfigs(tree(t)) {
		t.Error(line)
	}
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "x.go"), []byte("package x\ntype Config struct {\n// A is fine. Required.\nA int\n// B.\nB int\n}"), 0o600))
	files, err := load(dir, isProduct)
	require.NoError(t, err)
	require.Equal(t, []string{"x.go: Config.B: the comment says neither what it defaults to nor that it is required"}, silentConfigs(files))
}

// TestBreachesAreFound proves that the checks can fail.
func TestBreachesAreFound(t *testing.T) {
	for _, c := range []struct{ pkg, source, want string }{
		{"internal/core/mastercore", `import "os"`, "pure heart"},
		{"internal/core/mastercore", `import "log/slog"`, "pure heart"},
		{"internal/core/mastercore", `import "github.com/google/uuid"`, "no other module"},
		{"internal/core/mastercore", "import \"time\"\nvar x = time.Now", "time is an argument"},
		{"internal/core/mastercore", "import \"math/rand/v2\"\nvar x = rand.IntN(3)", "from a seed"},
		{"internal/core/mastercore", "func f() { go f() }", "go statement"},
		{"internal/core/mastercore", "var c chan int", "channel"},
		{"internal/core/mastercore", `import "github.com/meros-project/meros/master"`, "lists as pure"},
		{"internal/core/brandnew", `import "github.com/meros-project/meros/offer/access"`, "lists as pure"},
		{"internal/core/planner", `import "github.com/meros-project/meros/master/pool"`, "lists as pure"},
		{"framework/marathon/core", `import "github.com/meros-project/meros/internal/base/osfile"`, "lists as pure"},
		{"internal/auth/ca", `import "github.com/meros-project/meros/internal/api/metrics"`, "itself and earlier ones"},
		{"master", `import "github.com/meros-project/meros/examples/elector"`, "only tests and benchmarks"},
		{"master", `import "github.com/meros-project/meros/internal/cli/cmdutil"`, "does not import the command"},
		{"framework/launcher", `import "github.com/meros-project/meros/internal/sim"`, "only frameworktest"},
		{"examples/elector", `import "github.com/meros-project/meros/internal/base/retry"`, "only the public API"},
		{"internal/base/retry", `import "github.com/meros-project/meros/offer"`, "nothing of clusters"},
		{"isolation/process", `import "github.com/meros-project/meros/slave"`, "do not import the shells"},
		{"slave", `import "github.com/hashicorp/raft"`, "only election/raft"},
		{"master", `import "github.com/vmihailenco/msgpack/v5"`, "only internal/proto/wire"},
		{"cmd/meros", `import "github.com/meros-project/meros/internal/testutil/testenv"`, "only tests and benchmarks"},
		{"internal/bench", `import "github.com/meros-project/meros/internal/tests/multihost"`, "nothing imports a test suite"},
		{"master", "import \"net/http\"\nvar c = &http.Client{}", "use internal/base/httpclient"},
		{"master", "func f() { runclock.Speedup = 2 }", "only a test may"},
		{"brandnew", `import "go.etcd.io/bbolt"`, "one door per dependency"},
		{"election/raft", "import \"github.com/hashicorp/raft\"\nfunc F(*raft.Raft)", "in a public signature"},
	} {
		dir := t.TempDir()
		path := filepath.Join(dir, filepath.FromSlash(c.pkg))
		require.NoError(t, os.MkdirAll(path, 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(path, "x.go"), []byte("package x\n"+c.source), 0o600))
		files, err := load(dir, isProduct)
		require.NoError(t, err)
		require.Contains(t, strings.Join(slices.Concat(check(files), foreignInSignatures(files)), "\n"), c.want, c.source)
	}
}
