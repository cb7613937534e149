package marathoncore

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLoad_PrincipalFixture(t *testing.T) {
	def := loadFixture(t, "store-principal.json").c.latest("/a").def
	require.Equal(t, "shop", def.Task("a.1", nil).Task.Principal.Name)
	require.Equal(t, "shop", def.FinishedTasks()[0].Principal.Name, "the policy sees it")
}
