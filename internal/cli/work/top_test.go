package work

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/top"
)

func TestTop_RefreshFitsTheScreenAndOutlastsAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		row := top.Row{Subject: top.Subject{Task: "web" + clearScreen}, Tasks: 1, Unmeasured: 1, Requested: top.Amounts{CPUs: 0.5, Memory: 64 << 20}}
		result := top.Result{Rows: slices.Repeat([]top.Row{row}, 100), Missing: []top.Missing{{Slave: "s-2", Hostname: "b", Why: "does not answer"}}}
		failures := []error{errors.New("no leader"), nil}
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(5*time.Second, cancel)
		var out strings.Builder
		require.NoError(t, refreshTop(ctx, &out, top.ByTasks, 2*time.Second, result, func() (top.Result, error) {
			err := failures[0]
			failures = failures[1:]
			return result, err
		}))
		frames := strings.Split(out.String(), clearScreen)[1:]
		require.Len(t, frames, 3)
		require.Equal(t, "no leader; trying again\n", frames[1])
		require.Regexp(t, `(?s)slave s-2 \(b\) does not answer\n.* -/0.5 +- +-/64M .*and 81 more\n$`, frames[2])
		require.Equal(t, 23, strings.Count(frames[2], "\n"))
	})
}

func TestTop_RefreshFailsAtTheTimeout(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	require.ErrorIs(t, refreshTop(ctx, &strings.Builder{}, top.ByTasks, time.Second, top.Result{}, nil), context.DeadlineExceeded)
}

func TestTop_SmallUseIsNotZero(t *testing.T) {
	for cpus, want := range map[float64]string{0: "0.00", 0.0046: "0.005", 0.0099: "0.01", 1.5: "1.50"} {
		require.Equal(t, want, usedCPUs(cpus))
	}
}

func TestTop_Arguments(t *testing.T) {
	for line, want := range map[string]string{"": "tasks:", "App": "apps:", "web": "tasks:web", "tasks roles": "tasks:roles"} {
		by, name, err := parseTopArguments(strings.Fields(line))
		require.NoError(t, err)
		require.Equal(t, want, by+":"+name)
	}
	_, _, err := parseTopArguments([]string{"pods", "web"})
	require.ErrorContains(t, err, `"pods" (allowed: tasks, apps, roles, slaves)`)
}

func TestTop_ShowsWhatIsLentOfTheSpare(t *testing.T) {
	l := &top.Lending{Spare: top.Amounts{CPUs: 2, Memory: 512 << 20}, Borrowed: top.Amounts{CPUs: 0.5, Memory: 64 << 20}, Evicted: 3}
	require.Equal(t, []string{"0.5/2", "64M/512M", "3"}, lendingCells(l))
	l.Warming = true
	require.Equal(t, []string{"0.5/measuring", "64M/measuring", "3"}, lendingCells(l))
	require.Equal(t, []string{"-", "-", "-"}, lendingCells(nil))
}
