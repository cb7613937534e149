package archtest

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A reader who has learned what a name stands for can rely on it in every file, and can search for it.
// The standard library is exempt, because it has two packages each called rand and template.
func TestEachPackageIsImportedUnderOneName(t *testing.T) {
	tests, err := load(filepath.Join("..", "..", ".."), isTest)
	require.NoError(t, err)

	users := map[string]map[string]string{} // import path -> local name -> a file that uses it
	for _, f := range slices.Concat(tree(t), tests) {
		for name, target := range f.imports {
			if name == "_" || standard(target) {
				continue
			}
			if users[target] == nil {
				users[target] = map[string]string{}
			}
			users[target][name] = f.name
		}
	}

	for target, files := range users {
		if len(files) == 1 {
			continue
		}
		var uses []string
		for _, name := range slices.Sorted(maps.Keys(files)) {
			uses = append(uses, fmt.Sprintf("%s in %s", name, files[name]))
		}
		t.Errorf("%s is imported as %s: use one name, and rename what shadows it", target, strings.Join(uses, ", and as "))
	}
}
