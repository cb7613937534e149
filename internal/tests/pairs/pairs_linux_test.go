//go:build integration

package pairs

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

var (
	selected    = flag.String("pair", "", "run `CLUSTER/WAY/OPTION+OPTION` instead of the plan; each part may be * or a list with commas")
	soak        = flag.Bool("soak", false, "include the slow options, and all runs on the slow and the filled clusters")
	seed        = flag.Uint64("seed", 0, "shuffle the plan, so that pairs meet in other runs")
	timeout     = flag.Duration("wait", testenv.Timeout, "how long to wait for each step of a run")
	programsDir = flag.String("programs", "", "absolute `directory` that keeps the built programs; delete current/meros in it after a change")
)

const (
	labsAtOnce = 4
	runsAtOnce = 6 // in one lab
	// poolLabs share the runs of a pool, which take turns.
	poolLabs = 3
)

func TestPairs(t *testing.T) {
	testenv.Root(t)
	testenv.Programs(t, "go", "git", "ip", "nft", "nsenter", "setpriv", "curl", "jq", "perl", "strace", "unshare")
	runs := selectRuns(*selected)
	if *selected == "" {
		cells := slices.DeleteFunc(allCells(), func(cell run) bool { return cell.cluster.sampled() && !*soak })
		if *seed != 0 {
			rand.New(rand.NewPCG(*seed, 0)).Shuffle(len(cells), func(i, j int) { cells[i], cells[j] = cells[j], cells[i] })
		}
		runs = plan(cells, *soak)
		if !*soak {
			runs = append(runs, selectRuns(slowSample+" "+filledSample)...)
		}
	}
	require.NotEmpty(t, runs, "-pair names no cluster, or no way that has these options")
	t.Logf("%d runs", len(runs))
	a := buildAssets(t, slices.ContainsFunc(runs, func(r run) bool { return len(r.cluster.old) > 0 }))

	// The slow cluster mostly waits, so it starts at once and takes no other lab's turn.
	labs, atOnce := divideAmongLabs(runs), labsAtOnce
	if i := slices.IndexFunc(labs, func(runs []run) bool { return runs[0].cluster.slow }); i >= 0 {
		labs = slices.Concat(labs[i:i+1], labs[:i], labs[i+1:])
		atOnce++
	}
	forEach(labs, atOnce, func(runs []run) {
		c := runs[0].cluster
		t.Run(c.name, func(t *testing.T) { startLab(t, c, a).tryAll(t, runs) })
	})
}

func divideAmongLabs(runs []run) (labs [][]run) {
	for i := range clusters {
		c := &clusters[i]
		own := slices.DeleteFunc(slices.Clone(runs), func(r run) bool { return r.cluster != c })
		size := len(own) + 1
		if c.pooled {
			size = len(own)/poolLabs + 1
		}
		labs = slices.AppendSeq(labs, slices.Chunk(own, size))
	}
	return labs
}

// forEach calls do concurrently. Unlike t.Parallel, it has a limit of its own.
func forEach[T any](items []T, atOnce int, do func(T)) {
	var wg sync.WaitGroup
	slots := make(chan struct{}, atOnce)
	for _, item := range items {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			do(item)
		})
	}
	wg.Wait()
}

func (l *lab) tryAll(t *testing.T, runs []run) {
	if line := l.cluster.userSetUp; line != "" {
		_, err := l.user.Shell(t.Context(), line)
		require.NoError(t, err)
	}
	var together, alone []run
	for _, r := range runs {
		if l.cluster.pooled || slices.ContainsFunc(r.options, func(o *option) bool { return o.alone }) {
			alone = append(alone, r)
		} else {
			together = append(together, r)
		}
	}
	try := func(r run) { t.Run(r.way.name, func(t *testing.T) { l.try(t, r) }) }
	forEach(together, runsAtOnce, try)
	forEach(alone, 1, try)
}

func (l *lab) try(t *testing.T, r run) {
	if l.cluster.pooled {
		l.emptyPool(t)
	}
	w := newWork(t.Context(), l, r)
	remove, err := w.start()
	require.NoError(t, err)
	defer remove()
	if err := w.judge(); err != nil {
		t.Errorf("-pair %s\n%v\n%s", r, err, strings.TrimSpace(w.report()))
	}
}

func (w *work) judge() error {
	row := refusalOf(w.run)
	for _, o := range w.run.options {
		if row == nil && o.hostLacks != nil {
			row = o.hostLacks()
		}
	}
	if row == nil {
		return w.verify()
	}
	if row.outcome == refused || row.outcome == waits {
		return w.verifyRefusal(row)
	}
	if row.outcome == ignored {
		return w.verifyWarning(row)
	}
	err := w.verify()
	if err == nil && (row.outcome == mayLack || row.outcome == known) {
		return nil
	}
	if err == nil || !row.isSaidIn(err.Error()) {
		return fmt.Errorf("the table of refusals expects the finding %q, but it is: %v", row.says, err)
	}
	if row.shown != "" {
		return w.verifySlaveLacks(row.shown)
	}
	return nil
}
