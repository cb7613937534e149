package fileserver

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"strings"
	"syscall"
)

// reserveName is a file that holds the space for rewriting one pack. Without it, a full disk whose packs
// each have a file in use could never be freed. Its content is never read.
const reserveName = "meros-reserve"

// reserveKey returns the key of the reserve, given any key of the same cluster.
func reserveKey(key string) string {
	cluster, _, _ := strings.Cut(key, "/")
	return cluster + "/" + reserveName
}

// IsDiskFull reports whether a write has failed for lack of space or quota.
func IsDiskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// ensureReserve creates the reserve if it is missing. The caller holds changing.
func (p *packedStore) ensureReserve(ctx context.Context, pack string) error {
	if !p.needsReserve {
		return nil
	}
	if _, err := p.store.Size(ctx, reserveKey(pack)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	const size = int64(maxPackBytes)
	return p.store.Put(ctx, reserveKey(pack), size, io.LimitReader(rand.Reader, size)) // zeros may be compressed
}

// shrinkPack replaces a pack by a smaller one, even on a full disk. The caller holds changing.
func (p *packedStore) shrinkPack(ctx context.Context, key string, kept map[digest][]byte) error {
	if err := p.writePack(ctx, key, kept); !IsDiskFull(err) {
		return err
	}
	if err := p.store.Delete(ctx, reserveKey(key)); err != nil {
		return err
	}
	// After a failure the space stays free for the next attempt: some file systems release it late.
	if err := p.writePack(ctx, key, kept); err != nil {
		return err
	}
	_ = p.ensureReserve(ctx, key) // or before the next new pack
	return nil
}
