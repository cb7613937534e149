package command

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/cli/admin"
)

func TestDocsTenants_SectionsExtendTheExamplePolicy(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(root, "docs/tenants.md"))
	require.NoError(t, err)
	p, err := admin.ParsePolicy(append(policyOfThePage(t), regexp.MustCompile("(?s)```yaml\n(.*?)```").FindSubmatch(page)[1]...))
	require.NoError(t, err)
	require.Equal(t, "8192", p.Admission[0].Limits["mem"].String())
}
