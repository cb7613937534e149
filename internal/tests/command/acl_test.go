package command

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/cli/admin"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer/access"
)

func policyOfThePage(t testing.TB) []byte {
	page, err := os.ReadFile(filepath.Join(root, "docs/access.md"))
	require.NoError(t, err)
	return regexp.MustCompile("(?s)```yaml\n(.*?)```").FindSubmatch(page)[1]
}

// The page's commands run in order against a cluster made by init.
func TestDocsAccess(t *testing.T) {
	t.Parallel()
	dir, address, admin := folder(t), reservePorts(t, 1)[0], newUser(t)
	file, log := filepath.Join(dir, "policy.yaml"), filepath.Join(dir, "audit.log")
	require.NoError(t, os.WriteFile(file, append([]byte("\ufeff"), bytes.ReplaceAll(policyOfThePage(t), []byte("\n"), []byte("\r\n"))...), 0o600))
	printed := regexp.MustCompile(`(?m)^  meros .*`).FindAllString(admin.must("init", "--work-dir", filepath.Join(dir, "master"), "--listen", address), -1)
	startNode(t, dir, "master", append(splitWords(t, printed[0])[1:], "--audit-log", log)...)
	admin.must(splitWords(t, printed[len(printed)-1])[1:]...)

	want := []string{`\nadmin +admin\S* +certificate `, `^allowed: rule 5 "team A" grants tenant\n$`, "mode audit", "mode enforce, rules 7, limits 1",
		`exit status 1: .*denied: "alice" is not allowed task.exec on owner "marathon": no rule allows it`, `\n    roles: \[team-a\]\n`, "^policy removed"}
	lines := commandsOf(t, "docs/access.md")
	require.Len(t, lines, len(want))
	for i, line := range lines {
		out, err := admin.try(strings.Fields(strings.ReplaceAll(line, "policy.yaml", file))[1:]...)
		if err != nil {
			out = err.Error()
		}
		require.Regexp(t, want[i], out, line)
	}

	require.NoError(t, os.WriteFile(file, []byte(admin.must("acl", "show")), 0o600))
	admin.must("acl", "set", file)
	token := filepath.Join(dir, "token")
	secret := admin.must("token", "create", "prometheus", "--group", "viewer")
	require.NoError(t, os.WriteFile(token, []byte(secret), 0o600))
	admin.fails(`"prometheus" is not allowed policy.set on the cluster`, "acl", "set", file, "--token-file", token)
	testenv.Eventually(t, "the denial is logged", func() bool {
		text, err := os.ReadFile(log)
		require.NoError(t, err)
		require.NotContains(t, string(text), strings.TrimSpace(secret))
		return regexp.MustCompile(`"principal":"prometheus".*"action":"policy.set","result":"denied"`).Match(text)
	})
}

// A stand-by instance finds its leader in the masters' list of frameworks.
func TestDocsAccessLetsMarathonFindItsLeader(t *testing.T) {
	t.Parallel()
	policy, err := admin.ParsePolicy(policyOfThePage(t))
	require.NoError(t, err)
	table, err := access.Compile(policy)
	require.NoError(t, err)
	for _, a := range []access.Action{access.ViewCluster, access.ViewFramework, access.Review} {
		require.True(t, table.Decide(access.Principal{Name: "marathon"}, a, access.Object{Owner: "marathon"}).Allowed, a)
	}
}

func FuzzPolicyFile(f *testing.F) {
	f.Add(policyOfThePage(f))
	f.Add([]byte(`{"rules":[{"name":"true","principals":["*","007"],"grant":"admin"}]}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		p, err := admin.ParsePolicy(text)
		if err != nil {
			return
		}
		var printed bytes.Buffer
		if admin.PrintPolicy(&printed, p) != nil {
			return // YAML does not allow every character that JSON does
		}
		again, err := admin.ParsePolicy(printed.Bytes())
		require.NoError(t, err, printed.String())
		encode := func(p *access.Policy) string { b, _ := json.Marshal(p); return string(b) }
		require.Equal(t, encode(p), encode(again))
	})
}
