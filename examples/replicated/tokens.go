package main

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"os"
	"time"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
)

const tokenLifetime = 24 * time.Hour

// publishTokens keeps valid tokens for workers, an operator and an admin in their files.
func publishTokens(ctx context.Context, node *meros.Node) {
	workers := pki.TokenSpec{Join: true, Groups: []string{access.GroupSlave}, Uses: 100, TTL: tokenLifetime}
	operator := pki.TokenSpec{Principal: "operator", Groups: []string{access.GroupOperator}, TTL: tokenLifetime}
	admin := pki.TokenSpec{Principal: "admin", Groups: []string{access.GroupAdmin}, TTL: tokenLifetime}
	for ctx.Err() == nil {
		wait := tokenLifetime / 2
		err := errors.Join(writeToken(ctx, node, workers, *workerToken), writeToken(ctx, node, operator, *operatorToken),
			writeToken(ctx, node, admin, *adminToken))
		if err != nil && ctx.Err() == nil {
			slog.Warn("failed to publish the tokens; will retry", "err", err)
			wait = 10 * time.Minute
		}
		sleep(ctx, wait)
	}
}

func writeToken(ctx context.Context, node *meros.Node, spec pki.TokenSpec, path string) error {
	token, err := meros.CreateToken(ctx, node, spec)
	if err != nil {
		return err
	}
	temporary := path + "." + rand.Text() // other replicas may write the same file
	if err := os.WriteFile(temporary, []byte(token.Token), 0o600); err != nil {
		return err
	}
	return os.Rename(temporary, path)
}

// awaitWorkerToken returns the token for workers, once a replica has written it.
func awaitWorkerToken(ctx context.Context) (string, error) {
	for ; ctx.Err() == nil; sleep(ctx, time.Second) {
		token, err := os.ReadFile(*workerToken)
		if err == nil {
			return string(token), nil
		}
		slog.Info("waiting for a join token", "err", err)
	}
	return "", ctx.Err()
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
