package slave

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/offer"
)

func TestOutputIsKeptToWhatTheSlaveAndTheTaskSay(t *testing.T) {
	t.Parallel()
	network := memtransport.New()
	m := newMaster(t, network, "master:5050", 1)
	s := startSlave(t, Config{WorkDir: workDir(t), Masters: []string{"master:5050"}, Network: network, OutputBytes: 10_000, OutputFiles: -1})
	<-s.Ready()
	m.send(launch(command("t-1", "seq 1 10000"))) // 48,894 bytes
	m.state("t-1", offer.Running)
	m.state("t-1", offer.Finished)
	own := command("t-2", "seq 1 10000")
	own.Streams = &offer.Streams{OutputBytes: 20_000, OutputFiles: 7}
	m.send(launch(own))
	m.state("t-2", offer.Running)
	m.state("t-2", offer.Finished)
	read := func(task string) string {
		var all strings.Builder
		for at := ""; ; {
			w := httptest.NewRecorder()
			query := url.Values{"path": {"/frameworks/f-1/tasks/" + task + "/stdout"}, "at": {at}}
			s.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/files/follow?"+query.Encode(), nil))
			require.Equal(t, 200, w.Code)
			data, next := w.Body.String(), w.Header().Get("Meros-Next")
			lost := w.Header().Get("Meros-Lost") == "true"
			require.Equal(t, task == "t-1" && at == "", lost, "only the beginning of t-1 was discarded")
			all.WriteString(data)
			if at = next; data == "" {
				return all.String()
			}
		}
	}
	kept := read("t-1")
	require.LessOrEqual(t, len(kept), 10_000)
	require.True(t, strings.HasSuffix(kept, "\n9999\n10000\n"))
	kept = read("t-2")
	require.Len(t, kept, 48_894)
	require.Equal(t, 10_000, strings.Count(kept, "\n"))
	for _, cfg := range []Config{{OutputBytes: 1}, {OutputFiles: 101}} {
		cfg.WorkDir, cfg.Masters = "x", []string{"master:5050"}
		require.ErrorContains(t, cfg.Validate(), "Output")
	}
}

// followed is a slave that only serves files, and the sandbox of one of its tasks.
func followed(t testing.TB) (*Slave, string) {
	dir := t.TempDir()
	s, err := New(Config{WorkDir: dir, Masters: []string{"master:5050"}})
	require.NoError(t, err)
	s.id.Store(offer.SlaveID("s-1"))
	s.serving.Store(&dir)
	sandbox := filepath.Join(dir, "slaves/s-1/frameworks/f-1/tasks/t-1")
	require.NoError(t, os.MkdirAll(sandbox, 0o755))
	return s, sandbox
}
