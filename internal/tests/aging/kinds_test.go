//go:build integration

package aging

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// nobodys marks a stored kind that gives a later tenant of the same name nothing.
const nobodys = ""

// storedKinds has the key prefixes of each framework's store, with the kind under which meros tenant
// remove names such an entry or its owner. liveTenant must make one of each.
var storedKinds = map[string]map[string]string{
	"launcher/internal/queue": {
		"task/": "batch", "template/": "batch", "share/": "batch", "periodic/": "schedule", "paused/": "pause",
		"rate/":   nobodys, // goes after its period
		"served/": nobodys, // the program's functions
		"ids/":    nobodys, // goes after KeepFor, and holds neither inputs nor results

		"signals/":  "batch", // goes with its job
		"unlisted/": nobodys, // of the program's own schedules; goes after KeepFor
	},
	"marathon": {
		"callback/": nobodys, // only operators subscribe
	},
	"marathon/internal/marathoncore": {
		"app": "app", "instance/": "app", "failure": "app", "lost": "app", "deployment/": "app", "home/": "volume", "target/": "volume",
		"group": nobodys, // runs nothing without an app
	},
	"chronos": {"j/": "job", "s/": "job", "r/": "job", "h/": "job"},
	"controller/internal/controllercore": {
		"object/": "object", "task/": "object", "template/": "object", "value/": "object", "event/": "object", "destroy/": "volume",
		"loss/": "object", // goes with its object
	},
}

func TestStoredKinds_MatchTheSource(t *testing.T) {
	declaration := regexp.MustCompile(`\w(?:Prefix|Keys) += (?:Prefix \+ )?"([a-z-]+/?)"`)
	for dir, kinds := range storedKinds {
		files, err := filepath.Glob("../../../framework/" + dir + "/*.go")
		require.NoError(t, err)
		var declared []string
		for _, file := range files {
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			for _, match := range declaration.FindAllSubmatch(text, -1) {
				declared = append(declared, string(match[1]))
			}
		}
		assert.ElementsMatch(t, declared, slices.Collect(maps.Keys(kinds)), dir)
	}
}

// checkRemovalNamesAll is for a tenant that has something of every stored kind.
func (c *cluster) checkRemovalNamesAll(tenant string) {
	c.run("context use admin")
	defer c.run("context use member")
	refusal, err := c.try("", "tenant remove --ignore-absent-slaves "+tenant)
	assert.ErrorContains(c.t, err, "nothing was changed")
	for dir, kinds := range storedKinds {
		for prefix, kind := range kinds {
			if kind != nobodys {
				assert.Regexp(c.t, "(?m)^"+kind+` \(`, refusal, "%s in %s", prefix, dir)
			}
		}
	}
}
