//go:build integration

package command

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestResolve_Commands(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c := startAppsCluster(t)
	shows := func(line, pattern string) {
		t.Helper()
		testenv.Eventually(t, line+" shows "+pattern, func() bool { return regexp.MustCompile(pattern).MatchString(c.sh(0, line+" || true")) })
	}
	c.write("all.txt", `[{id: /shop/web, cmd: echo serving; exec sleep 900, cpus: 0.1, mem: 16, instances: 2},
 {id: /shop/big, cmd: x, cpus: 64},
 {name: big, command: x, cpus: 64, epsilon: PT1H},
 {name: nightly, command: echo working; exec sleep 900, cpus: 0.1, mem: 16, disk: 1}]`)
	c.sh(0, "meros apply -d -f all.txt")
	c.sh(0, "meros submit --id sweep --array 1-2 --cpus 0.1 --mem 16 -- sh -c 'echo member; exec sleep 900'")
	c.sh(0, "meros submit --name huge --cpus 64 -- true")
	queued := background(t, c.args("run", "--name", "later", "--cpus", "64", "--", "true")...)

	shows("meros logs web", `^(shop_web\.\w+ \| serving\n){2}$`)
	shows("meros logs nightly", `^working\n$`)
	shows("meros logs sweep", `^(sweep\S+ \| member\n){2}$`)
	shows("meros status web", `(?s)^App: +/shop/web\n.*Running: +2 of 2\n.*\nshop_web\S+ +TASK_RUNNING`)
	shows("meros status nightly", `(?s)^Job: +nightly\nState: +1 running\n`)
	shows("meros status later", `(?s)^Run: +f-\d+\nState: +queued\nWaiting: .*cpus`)
	shows("meros status huge", `State: +waiting\n`)
	for _, name := range []string{"app:big", "job:big", "huge", "later"} {
		shows("meros explain "+name, "cpus")
		require.Contains(t, c.sh(1, "meros logs "+name), "has no output yet")
	}
	require.Contains(t, c.sh(2, "meros kill nightly big"), "it matches app:/shop/big (in Marathon), job:big (in Chronos, queued)")
	require.Contains(t, c.sh(1, "meros status nigthly"), "did you mean nightly?")
	require.Contains(t, c.sh(1, "meros status shop/wbe"), "did you mean shop/web?")
	require.Contains(t, c.sh(0, "meros status SHOP/WEB; meros apps show WEB; meros jobs show NIGHTLY"), "2 of 2")
	require.Contains(t, c.sh(1, "meros kill web --chronos "+reservePorts(t, 1)[0]), "may name something else too: cannot ask Chronos")

	for line, want := range map[string]string{"logs ''": "(?s)big\n.*huge\n.*later\n.*nightly\n.*shop/big\nshop/web\n.*sweep\n", "apps scale /shop/w": "^/shop/web\n:4\n",
		"jobs run n": "^nightly\n:4\n", "batch show sw": "^sweep\n", "drain s": "^s-1\nslave-1\n:4\n", "queue --framework ma": "^marathon\n:4\n"} {
		shows("meros __complete "+line, want)
	}

	require.Equal(t, "job nightly: its runs are being killed\nbatch job sweep: cancelled\n", c.sh(0, "meros kill --wait nightly sweep"))
	require.Contains(t, c.sh(1, "meros kill sweep"), "batch job sweep has already ended")
	require.Regexp(t, `^run f-\d+: removed from the queue\n$`, c.sh(0, "meros kill later"))
	require.Equal(t, 1, queued.wait())
	require.Equal(t, 2, strings.Count(c.sh(0, "meros kill --wait web"), "killing task shop_web."))
	c.sh(0, "meros run --name once --cpus 0.1 --mem 16 -- echo done")
	run := regexp.MustCompile(`f-\d+`).FindString(c.sh(0, "meros status run:once"))
	require.Contains(t, c.sh(0, "meros status "+run), "TASK_FINISHED", "its task has neither this ID nor this name")
	c.sh(0, "meros submit --id lonely --cpus 0.1 --mem 16 -- sh -c 'echo up; exec sleep 900'")
	shows("meros logs lonely", `^up\n$`)
	require.Contains(t, c.sh(0, "meros kill --wait task:lonely"), "killing task lonely")
	c.sh(0, "meros batch cancel lonely") // the launcher replaces a task that somebody else killed
	c.sh(0, "meros apps delete --force /shop/web")
	testenv.Eventually(t, "the replacements have ended", func() bool { return len(c.tasks()) == 0 })
}
