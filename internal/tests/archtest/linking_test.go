package archtest

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// unlinked says what a program does not link: no package in from imports to, even indirectly.
// Package by does, which shows that the rule still names the right package.
var unlinked = []struct {
	to, by string
	from   []string
}{
	// The shells meet only on the wire.
	{to: "master", by: "", from: []string{"slave", "framework"}},
	{to: "slave", by: "", from: []string{"master", "framework"}},
	{to: "framework", by: "", from: []string{"master", "slave"}},

	// Slaves, frameworks and clients stay small enough to embed anywhere.
	{to: "election/raft", by: "", from: []string{"slave", "framework", "framework/executor"}},
	{to: "internal/core/mastercore", by: "master", from: []string{"slave", "framework", "framework/executor", "framework/launcher", "master/client"}},
	{to: "internal/core/planner", by: "master", from: []string{"slave", "framework", "framework/executor", "framework/launcher", "master/client"}},
	{to: "internal/core/slavecore", by: "slave", from: []string{"master", "framework", "framework/executor", "framework/launcher", "master/client"}},
	{to: "election/zookeeper", by: "cmd/meros", from: []string{"master/client/contexts"}},

	// The client of volumes is optional and light.
	{to: "master/volumes", by: "cmd/meros", from: []string{""}},
	{to: "framework/marathon/spec", by: "cmd/meros", from: []string{"master/volumes"}},

	// The product has no planted bugs, and the command no simulator.
	{to: "internal/sim/plants", by: "internal/sim/simulate", from: []string{"", "cmd/meros", "framework/frameworktest"}},
	{to: "internal/sim", by: "framework/frameworktest", from: []string{"cmd/meros"}},
}

func TestLinking_LeavesOutWhatIsNotNeeded(t *testing.T) {
	files := tree(t)
	for _, rule := range unlinked {
		require.NotEmpty(t, reaches(files, rule.by, rule.to), "%q does not link %q", rule.by, rule.to)
		for _, from := range rule.from {
			assert.Empty(t, reaches(files, from, rule.to))
		}
	}
}

func TestLinking_FindsAnIndirectImport(t *testing.T) {
	for _, rule := range unlinked {
		for _, from := range rule.from {
			planted := slices.Concat(tree(t), []file{
				{pkg: from, imports: map[string]string{"x": module + "/planted"}},
				{pkg: "planted", imports: map[string]string{"x": module + "/" + rule.to}},
			})
			assert.Equal(t, []string{from, "planted", rule.to}, reaches(planted, from, rule.to))
		}
	}
}

func TestLinking_ContextsDoNotHaveTheCommand(t *testing.T) {
	files := tree(t)
	require.NotEmpty(t, reaches(files, "master/client/contexts", "internal/api/connection"))

	usesCobra := map[string]bool{}
	for _, f := range files {
		for _, imported := range f.imports {
			if strings.HasPrefix(imported, "github.com/spf13/") {
				usesCobra[f.pkg] = true
			}
		}
	}
	require.NotEmpty(t, usesCobra)
	for pkg := range usesCobra {
		assert.Empty(t, reaches(files, "master/client/contexts", pkg))
	}
}
