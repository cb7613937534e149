package electiontest

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/examples/elector"
)

type seedFunc func(ctx context.Context, e *elector.Elector, index uint64, state election.Snapshot) error

type faultySeeder struct {
	*elector.Elector
	seed seedFunc
}

func (f faultySeeder) Seed(ctx context.Context, index uint64, state election.Snapshot) error {
	return f.seed(ctx, f.Elector, index, state)
}

func TestSeeded_FindsPlantedBugs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for want, seed := range map[string]seedFunc{
			"after a seed at": func(ctx context.Context, e *elector.Elector, _ uint64, state election.Snapshot) error {
				return e.Seed(ctx, 1, state)
			},
			"lacks the seeded state": func(ctx context.Context, e *elector.Elector, index uint64, state election.Snapshot) error {
				if _, err := state.WriteTo(io.Discard); err != nil {
					return err
				}
				return e.Seed(ctx, index, ledgerSnapshot{})
			},
			"has left a cluster": func(ctx context.Context, e *elector.Elector, index uint64, state election.Snapshot) error {
				return errors.Join(e.Seed(ctx, index, state), e.Seed(ctx, index, ledgerSnapshot{}))
			},
			"accepted a log in use": func(ctx context.Context, e *elector.Elector, index uint64, state election.Snapshot) error {
				if found, _ := e.HasCluster(ctx); found {
					return nil
				}
				return e.Seed(ctx, index, state)
			},
		} {
			masters := Of(3, func(*testing.T) func(string) election.Elector {
				store := elector.NewStore()
				return func(address string) election.Elector { return faultySeeder{elector.New(store, address), seed} }
			})
			failure, _ := checkNamed(t, seededLog).try(t, masters(t), patience)
			require.Contains(t, failure, want)
		}
	})
}
