//go:build integration

package slurm

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/slurmcluster"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

const clientsBin = "/var/cache/meros/slurm-clients/bin" // from .ci/install

// TestClients_RunUnchanged runs a program for each client. It creates the file "running" once it has
// a job that waits for the file "failed-over". Then it has one job fail, and cancels another.
func TestClients_RunUnchanged(t *testing.T) {
	testenv.Root(t)
	testenv.Programs(t, clientsBin+"/python")
	t.Parallel()
	base := harness.New(t)
	ctx, cancel := context.WithTimeout(t.Context(), 6*testenv.Timeout)
	defer cancel()
	c, err := slurmcluster.StartMeros(ctx, base, 3, "batch", "batch", "whole") // Parsl asks for whole nodes
	require.NoError(t, err)
	require.NoError(t, os.CopyFS(filepath.Join(c.Home(), "clients"), os.DirFS("testdata/clients")))

	var all sync.WaitGroup
	defer all.Wait()
	defer cancel()
	clients := []string{"dask", "submitit", "parsl"}
	for _, name := range clients {
		all.Go(func() {
			out, err := c.Shell(ctx, name, "PATH=$PATH:"+clientsBin+" PYTHONPATH=~/clients exec python ~/clients/with_"+name+".py")
			assert.NoError(t, err, name)
			assert.Regexp(t, `(?ms)^succeeded$.*^failed$.*^cancelled$`, out, name) // submitit also logs there
		})
	}
	for _, name := range clients {
		for !t.Failed() { // a client fails when ctx ends
			if _, err := os.Stat(filepath.Join(c.Home(), name, "running")); err == nil {
				break
			}
			time.Sleep(100 * time.Millisecond)
		}
	}
	require.NoError(t, c.FailOver(ctx))
	require.NoError(t, os.WriteFile(filepath.Join(c.Home(), "failed-over"), nil, 0o644))
	all.Wait()
}
