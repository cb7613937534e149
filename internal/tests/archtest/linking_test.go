package archtest

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestLinking_OnlyMastersHaveTheMastersCore(t *testing.T) {
	files := tree(t)
	for _, core := range []string{"internal/core/mastercore", "internal/core/planner"} {
		require.NotEmpty(t, reaches(files, "master", core))
		for _, from := range []string{"slave", "framework", "framework/executor", "framework/launcher", "master/client"} {
			assert.Empty(t, reaches(files, from, core))
		}
	}
}

func TestLinking_OnlySlavesHaveTheSlavesCore(t *testing.T) {
	const core = "internal/core/slavecore"
	files := tree(t)
	require.NotEmpty(t, reaches(files, "slave", core))
	for _, from := range []string{"master", "framework", "framework/executor", "framework/launcher", "master/client"} {
		assert.Empty(t, reaches(files, from, core))
	}
}

func TestLinking_TheProductHasNoPlantedBugs(t *testing.T) {
	const plants = "internal/sim/plants"
	files := tree(t)
	require.NotEmpty(t, reaches(files, "internal/sim/simulate", plants))
	for _, from := range []string{"", "cmd/meros", "framework/frameworktest"} {
		assert.Empty(t, reaches(files, from, plants))
	}
}

func TestLinking_TheCommandHasNoSimulator(t *testing.T) {
	files := tree(t)
	require.NotEmpty(t, reaches(files, "framework/frameworktest", "internal/sim"))
	assert.Empty(t, reaches(files, "cmd/meros", "internal/sim"))
}

func TestLinking_ContextsHaveNeitherTheCommandNorZooKeeper(t *testing.T) {
	files := tree(t)
	require.NotEmpty(t, reaches(files, "master/client/contexts", "internal/api/connection"))
	assert.Empty(t, reaches(files, "master/client/contexts", "election/zookeeper"))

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
