package command

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestNonVoter_UnderTheBuiltInCA(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	c, _ := initCluster(t)
	c.login()
	joins := c.printed[1]

	// The refusal must not send the user to meros members --add, which cannot prevent the vote.
	c.printed[1] = joins + " --non-voter"
	refused := c.nodes[c.join("master")]
	require.Equal(t, 2, refused.exit())
	require.Contains(t, refused.said(), "needs --new-member and --token")

	c.printed[1] = joins + " --non-voter --new-member --token " + strings.TrimSpace(c.admin.must("members", "--token"))
	silent := c.join("master")
	testenv.Eventually(t, "it is a member", func() bool { return c.member(silent).State == "no vote" })

	// A master that joins later gets its vote, so the first has had the time to ask for one.
	c.printed[1] = joins
	voter := c.join("master")
	testenv.Eventually(t, "the other master votes", func() bool { return c.member(voter).Voter })
	assert.False(t, c.member(silent).Voter)

	add := exec.Command(binary, "members", "--add", voter, "--non-voter")
	add.Env = append(os.Environ(), c.admin.env...)
	said, err := add.CombinedOutput()
	assert.Error(t, err)
	assert.Contains(t, string(said), "asks for its own vote")

	c.admin.must("members", "--add", silent)
	assert.True(t, c.member(silent).Voter, "an operator can still promote it")
}
