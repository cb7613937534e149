package shellword_test

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/shellword"
)

func TestRestore_PlainNamesNeedNothing(t *testing.T) {
	require.Empty(t, shellword.Restore([]string{"PATH", "_a1", "x"}))
}

func FuzzRestore(f *testing.F) {
	if exec.Command("/usr/bin/env", "-S", "true").Run() != nil {
		f.Skip("it needs env -S")
	}
	for _, name := range []string{"a.b", "BASH_FUNC_module%%", "1st", "-i", "IFS", `it's \ "$(x)" ${y} #`, "größe", "a\nb"} {
		f.Add(name, "() {  echo '$1' \"${HOME}\" \\c #\n}")
	}
	f.Add("a.b", "")

	f.Fuzz(func(t *testing.T, name, value string) {
		carrier := shellword.Carrier(name)
		if carrier == "" || name == "OPTIND" || strings.Contains(name, "=") || strings.Contains(name+value, "\x00") {
			t.Skip()
		}
		cmd := exec.Command("/bin/sh", "-c", shellword.Restore([]string{name})+`exec "$@"`, "sh", "/usr/bin/env", "-0")
		cmd.Env = []string{name + "=" + value, carrier + "=" + value}

		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		require.Contains(t, strings.Split(string(out), "\x00"), name+"="+value)
		require.NotContains(t, string(out), carrier+"=")
	})
}
