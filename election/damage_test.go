package election

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/damage"
)

// writeStandalone returns a directory with entries 0 to 9 in a snapshot and 10 to 19 in the log.
func writeStandalone(t *testing.T) string {
	dir := t.TempDir()
	r := start(t, Standalone(InDir(dir), ForCluster("east")))
	term := <-r.Terms()
	for i := range 20 {
		if i == 10 {
			require.NoError(t, r.Elector.(Snapshotter).TakeSnapshot(t.Context()))
		}
		require.NoError(t, propose(term, fmt.Sprintf("%0500d", i)))
	}
	r.close(t)
	return dir
}

// loadStandalone runs the elector until it leads. VerifyStandalone must have predicted the outcome.
func loadStandalone(t *testing.T, dir string) (string, error) {
	_, verifyErr := VerifyStandalone(dir)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	e, state, ended := Standalone(InDir(dir), ForCluster("east")), &ledger{}, make(chan error, 1)
	go func() {
		ended <- e.Run(ctx, Env{StateMachine: state, Opening: func() []byte { return []byte(opening) }})
	}()
	term := <-e.Terms()
	cancel()
	if err := <-ended; err != nil {
		require.ErrorIs(t, verifyErr, ErrDamaged, "%v", err)
		return "", err
	}
	require.NoError(t, verifyErr)
	id, err := ReadIdentity(dir)
	return fmt.Sprintf("%s reign %d %s", id.Node, term.Reign(), strings.Join(state.entries, ",")), err
}

func TestStandaloneSurvivesDamage(t *testing.T) {
	t.Parallel()
	damage.Sweep(t, writeStandalone(t), loadStandalone)
}

func TestStandaloneRefusesMissingLog(t *testing.T) {
	t.Parallel()
	dir := writeStandalone(t)
	require.NoError(t, os.Remove(filepath.Join(dir, standaloneFile)))
	_, err := loadStandalone(t, dir)
	require.ErrorContains(t, err, "standalone.db is damaged: it is missing")
}

func TestStandaloneOpensFixture(t *testing.T) {
	t.Parallel()
	got, err := loadStandalone(t, damage.Fixture(t, "testdata/sealed.zip", writeStandalone))
	require.NoError(t, err)
	var want []string
	for i := range 20 {
		want = append(want, fmt.Sprintf("%0500d", i))
	}
	require.Regexp(t, `^m-[0-9a-f]{16} reign 2 `+strings.Join(want, ",")+"$", got)
}

// flippingStore changes entries while they are written.
type flippingStore struct{ memoryStore }

func (flippingStore) append(index uint64, entries [][]byte) error {
	if index > 1 {
		entries[0][0] ^= 1
	}
	return nil
}

func TestStandaloneDoesNotApplyChangedEntry(t *testing.T) {
	t.Parallel()
	e := Standalone().(*standalone)
	e.newStore = func() (standaloneStore, error) { return flippingStore{}, nil }
	r := start(t, e)
	require.ErrorIs(t, propose(<-r.Terms(), "entry"), ErrUnknown)
	require.ErrorContains(t, <-r.ended, "entry 2 changed in memory")
}
