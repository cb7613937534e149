//go:build integration

package deploys

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// A backlog of quick calls goes through an upgrade from the last release, kills of each replica,
// and a rollback.
func TestDeploys_BacklogInSlots(t *testing.T) {
	testenv.Programs(t, "git", "tar")
	s := newSite(t)
	released := s.build("released", s.checkOut(), order(""))
	present := s.build("present", moduleRoot, order(""))
	b := &backlog{site: s, path: filepath.Join(s.ledgerDir(), "tally")}
	require.NoError(t, os.WriteFile(b.path, nil, 0o666))
	require.NoError(t, os.Chmod(b.path, 0o666))

	s.deploy(released, 0, 1, 2)
	for i := range s.replicas {
		b.during(func() { s.deploy(present, i) })
	}
	for i := range s.replicas {
		b.during(func() {
			r := &s.replicas[i]
			require.NoError(t, r.process.Signal(syscall.SIGKILL))
			_ = r.process.AwaitExit(testenv.Timeout) // it reports the signal
			r.process = nil
			s.deploy(present, i)
		})
	}
	require.Positive(t, b.inSlots)
	for i := range s.replicas {
		b.during(func() { s.deploy(released, i) })
	}
}

type backlog struct {
	*site
	path    string
	rounds  int
	inSlots int
}

// runs returns the lines that the calls of this round have written, by their tokens.
func (b *backlog) runs() map[string][]string {
	text, err := os.ReadFile(b.path)
	require.NoError(b.t, err)
	runs := map[string][]string{}
	for line := range strings.Lines(string(text)) {
		if token, _, _ := strings.Cut(line, " "); strings.HasPrefix(token, fmt.Sprint("round", b.rounds, "-")) {
			runs[token] = append(runs[token], strings.TrimSpace(line))
		}
	}
	return runs
}

// during makes a change while calls run. Each must then have the result of one of its own runs, and those
// that may run only once must not have run twice.
func (b *backlog) during(change func()) {
	const calls, onceEvery = 600, 50
	t, ctx := b.t, b.t.Context()
	b.rounds++
	var ids []string
	for i := range calls {
		ids = append(ids, fmt.Sprint("round", b.rounds, "-", i))
		if i%onceEvery == onceEvery-1 {
			ids[i] += "-once"
		}
	}
	require.NoError(t, b.replicas[0].request(ctx, http.MethodPost, "/burst", ids, nil))
	testenv.Eventually(t, "the backlog runs", func() bool { return len(b.runs()) >= calls/10 })
	change()

	var ended []job.Job
	for _, id := range ids {
		var j job.Job
		var err error
		testenv.Eventually(t, id+" ends", func() bool {
			j, err = b.jobs.Get(ctx, id)
			return err == nil && j.State.Ended()
		})
		if j.History[0].Slot != "" {
			b.inSlots++
		}
		if !strings.HasSuffix(id, "-once") {
			require.Equal(t, job.Succeeded, j.State, "%s: %s", j.ID, j.Error)
		}
		ended = append(ended, j)
	}

	runs := b.runs()
	for _, j := range ended {
		if strings.HasSuffix(j.ID, "-once") {
			require.LessOrEqual(t, len(runs[j.ID]), 1, j.ID)
		}
		if j.State == job.Succeeded {
			var result string
			require.NoError(t, json.Unmarshal(j.Result, &result))
			require.Contains(t, runs[j.ID], result)
		}
	}
}
