package fileserver

import (
	"bytes"
	"context"
	"crypto/rand"
	"time"
)

// minPackFiles bounds the number of new packs, each of which a listing has to open.
const minPackFiles = 8

// loadAfterLeave is how long a new pack's header is waited for after its request has ended.
const loadAfterLeave = 5 * time.Second

// putPack stores a batch of files of one space, by key, with one flush.
func (p *packedStore) putPack(ctx context.Context, byKey map[string][]byte) error {
	p.changing.Lock()
	defer p.changing.Unlock()
	var dir string
	contents := make(map[digest][]byte, len(byKey))
	for key, data := range byKey {
		id := idOf(key)
		dir = id.dir
		// Another upload may have just stored it, and no cap would count a second copy.
		if stored, err := p.readPacked(ctx, id); err != nil || !bytes.Equal(stored, data) {
			contents[id.sum] = data
		}
	}
	if err := ctx.Err(); err != nil { // it may be why they could not be read
		return err
	}
	if len(contents) == 0 {
		return nil
	}
	pack := dir + packsDir + rand.Text() + packSuffix
	if err := p.ensureReserve(ctx, pack); err != nil { // the client then sends the files one by one
		return err
	}
	return p.writePack(ctx, pack, contents)
}

// writePack creates or atomically replaces a pack. The caller holds changing.
func (p *packedStore) writePack(ctx context.Context, key string, contents map[digest][]byte) error {
	data := encodePack(contents)
	if err := p.store.Put(ctx, key, int64(len(data)), bytes.NewReader(data)); err != nil {
		return err
	}

	// It counts against the caps even if the client has left, but must not hold up the master's stop.
	loading, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(loadAfterLeave, cancel) })()
	_, err := p.load(loading, key)
	return err
}

// deleteAll deletes files, and rewrites each of their packs once.
func (p *packedStore) deleteAll(ctx context.Context, keys []string) error {
	byPack := map[string][]fileID{}
	for _, key := range keys {
		if err := p.store.Delete(ctx, key); err != nil { // a packed file may be loose as well
			return err
		}
		id := idOf(key)
		if pack := p.lookup(id).pack; pack != "" {
			byPack[pack] = append(byPack[pack], id)
		}
	}
	for pack, ids := range byPack {
		if err := p.deleteFromPack(ctx, pack, ids); err != nil {
			return err
		}
	}
	return nil
}

func (p *packedStore) deleteFromPack(ctx context.Context, key string, ids []fileID) error {
	p.changing.Lock()
	defer p.changing.Unlock()
	kept, err := p.readExcept(ctx, key, ids)
	switch {
	case isLost(err):
		err = nil
	case err != nil:
	case len(kept) == 0:
		err = p.store.Delete(ctx, key)
	default:
		err = p.shrinkPack(ctx, key, kept)
	}
	if err != nil {
		return err
	}
	for _, id := range ids {
		p.forget(id, key)
	}
	return nil
}

// readExcept returns the other files of a pack.
func (p *packedStore) readExcept(ctx context.Context, key string, except []fileID) (map[digest][]byte, error) {
	pack, err := openPack(ctx, p.store, key)
	if err != nil {
		return nil, err
	}
	defer pack.close()
	for _, id := range except {
		delete(pack.extents, id.sum)
	}
	contents := map[digest][]byte{}
	for sum := range pack.extents {
		if contents[sum], err = pack.readFile(sum); err != nil {
			return nil, err
		}
	}
	return contents, nil
}
