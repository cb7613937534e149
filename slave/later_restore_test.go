//go:build integration

package slave

import (
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation/isolationtest"
)

// A phraseWatch is a log that notices one phrase.
type phraseWatch struct {
	phrase string
	seen   atomic.Bool
}

func (w *phraseWatch) Write(line []byte) (int, error) {
	if strings.Contains(string(line), w.phrase) {
		w.seen.Store(true)
	}
	return len(line), nil
}

// An older release's restore has a lower epoch, and its masters only tell the slave that they do not lead.
func TestLaterRestore_IsNamedInTheLog(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	network := memtransport.New()
	newer := newMaster(t, network, "master:5050", 1<<50)
	log := &phraseWatch{phrase: "this slave has followed a later restore"}
	s := startSlave(t, Config{WorkDir: workDir(t), Masters: []string{"master:5050"}, Network: network, Runner: &isolationtest.Runner{},
		Logger: slog.New(slog.NewTextHandler(log, nil))})
	take(t, "a registration", newer.register)
	<-s.Ready()
	newer.kill()

	newMaster(t, network, "master:5050", 1<<20)
	testenv.Eventually(t, "the slave names the cause", log.seen.Load)
	s.stop()
}
