package founding

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/storage/backups"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/backup"
)

// beforeReplicasFound is replica.Applicant.BeforeFounding.
func (g *gate) beforeReplicasFound(ctx context.Context, promised bool) (waiting string, err error) {
	if g.dir.has(restoredDir) {
		return "", errRestored
	}
	waiting = g.check(ctx)
	mayRestore := promised && g.cfg.RestoreKeyFile != "" && !g.dir.has(restoringDir)
	if waiting == "" || !mayRestore {
		return waiting, nil
	}
	if time.Since(g.attempted) > autoRestoreInterval {
		if g.failure = g.restoreUnasked(ctx); g.failure == nil {
			return "", errRestored
		}
		g.attempted = time.Now()
		if err := g.discardAttempt(); err != nil {
			return "", err
		}
	}
	return fmt.Sprintf("the restore without a command failed: %v; %s", g.failure, waiting), nil
}

// needsCommand is replica.Applicant.NeedsRestore.
func (g *gate) needsCommand() bool { return g.hasBackups && g.cfg.RestoreKeyFile == "" }

// restoreUnasked restores the newest backup if it is of exactly these replicas. With other names or
// another secret this might be a staging cluster, which would outrank the real one.
func (g *gate) restoreUnasked(ctx context.Context) error {
	c := g.cfg
	key, err := backup.ReadKey(c.RestoreKeyFile)
	if err != nil {
		return err
	}
	place := c.Backups.Place
	listing, err := backups.List(ctx, place)
	if err != nil {
		return err
	}
	info, err := listing.Find("")
	if err != nil {
		return err
	}
	newest, err := backups.Open(ctx, place, info, key)
	if err != nil {
		return err
	}
	if names := newest.Head.Names; !slices.Equal(slices.Sorted(slices.Values(names)), slices.Sorted(slices.Values(c.Masters))) {
		return fmt.Errorf("backup %s is of the replicas [%s], and not of these", info.ID, strings.Join(names, ","))
	}
	secrets, err := c.Secrets()
	if err != nil {
		return err
	}
	if !newest.Head.FitsSecrets(secrets) {
		return fmt.Errorf("backup %s is of replicas with another secret. If this is a staging cluster, do not restore it: "+
			"give it a place of its own, and see meros backup copy --help", info.ID)
	}
	c.Logger.Warn("every replica is empty; restoring the newest backup", "backup", info.ID, "taken", info.Taken)
	restored, err := g.restore(ctx, master.RestoreOptions{Key: key})
	for _, warning := range restored.Warnings {
		c.Logger.Warn("restored a backup with a warning", "warning", warning)
	}
	return err
}

// discardAttempt removes what a failed restore without a command has written, so that the next one
// again needs every promise.
func (g *gate) discardAttempt() error {
	if credentials := g.dir.path(credentialsDir); !ca.InUse(credentials) {
		if err := os.Remove(g.dir.path(credentialsDir, ca.IdentityFile)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return os.RemoveAll(g.dir.path(restoringDir))
}
