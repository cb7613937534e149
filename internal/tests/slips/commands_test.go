//go:build integration

package slips

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/cli"
	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// run returns all that a command of meros prints.
func (w *world) run(input, line string) (string, error) {
	args := append(strings.Fields(line), "--master", masterAddress)
	root, out := cli.RootFor(args), &harness.Buffer{}
	root.SetArgs(args)
	root.SetIn(strings.NewReader(input))
	root.SetOut(out)
	root.SetErr(out)
	err := root.ExecuteContext(w.t.Context())
	settle()
	return out.String(), err
}

func inWorld(t *testing.T, fill func(*world), test func(*testing.T, *world)) {
	t.Setenv("MEROS_CONFIG", t.TempDir()+"/contexts.yaml")
	synctest.Test(t, func(t *testing.T) { test(t, newWorld(t, &api{fill: fill}, direct)) })
}

func TestCommands_NameWhatTheyDestroy(t *testing.T) {
	testenv.Integration(t)
	const renamed = `{"id":"shop/test","apps":[{"id":"renamed",` + dbApp + `}]}`
	fill := func(w *world) {
		fillChronos(w)
		fillMarathon(w)
	}
	inWorld(t, fill, func(t *testing.T, w *world) {
		out, err := w.run(renamed, "apply -")
		require.Error(t, err)
		assert.Contains(t, out, "would remove /shop/test/db, which it does not list, and destroy volume shop_test_db.")

		for _, x := range []struct{ command, prints, logs string }{
			{"apps delete /db --dry-run", `destroys volume db\..*to undo a deletion, run meros apply --await-data.*nothing was changed`, ``},
			{"jobs delete child --dry-run", `its definition and its history.*nothing was changed`, ``},
			{"teardown chronos --dry-run", `deletes job report.*nothing was changed`, ``},
			{"apply --dry-run -", `this destroys volume shop_test_db\..*meros volumes recover`, ``},
			{"apply --prune -", `this destroys volume shop_test_db\..*on slave (ash|birch).*to undo a deletion, run meros apply --await-data.*meros volumes recover`, `destroying volumes on request.*shop_test_db\..*caller=`},
			{"apps delete /db", `destroys volume db\..*meros volumes recover`, `destroying volumes on request.*\[db\..*caller=`},
			{"jobs delete child", `its definition and its history`, `deleted on request.*DELETE /v1/scheduler/job/child.*caller=`},
			{"teardown chronos", `deletes job report.*apply their files again.*removed framework`, `its stored state on request.*caller=`},
			{"teardown marathon", `deletes pod /pod.*deletes app /shop/db.*volumes stay`, `its stored state on request.*caller=`},
		} {
			logged := len(w.log.String())
			out, err := w.run(renamed, x.command)
			require.NoError(t, err, out)
			assert.Regexp(t, "(?s)"+x.prints, out)
			if log := w.log.String()[logged:]; x.logs == "" {
				assert.NotContains(t, log, "on request")
			} else {
				assert.Regexp(t, x.logs, log)
			}
		}
		assert.Contains(t, w.must("ash", "GET /volumes"), "shop_db.")
	})
}

func TestCommands_LeadBackToADeletedObject(t *testing.T) {
	testenv.Integration(t)
	inWorld(t, fillController, func(t *testing.T, w *world) {
		must := func(line string) string {
			out, err := w.run("", line)
			require.NoError(t, err, out)
			return out
		}
		assert.Regexp(t, ` store/db .* in-use`, must("volumes"))
		saved := must("get store db --json")
		assert.Contains(t, must("delete store db --wipe"), "to undo a deletion, run meros apply --await-data FILE")

		out, err := w.run(saved, "apply -")
		require.Error(t, err)
		assert.Contains(t, out, `remove "generation" and "uid"`)
	})
}
