package files

import (
	"slices"
	"sync"

	"github.com/meros-project/meros/offer"
)

// A TreeCache exceeds these limits only for its newest tree. Bytes are those of the trees' JSON.
const (
	maxCachedTrees     = 16
	maxCachedTreeBytes = 4 << 20
)

// A TreeCache keeps the trees that were loaded last. Without it, opening each file of a tree by its
// path takes quadratic time. A reference names immutable content, so no entry becomes stale.
// The zero value is empty.
type TreeCache struct {
	mu    sync.Mutex
	trees []cachedTree // the oldest first
	bytes int64
}

type cachedTree struct {
	ref  offer.FileRef
	size int64
	tree Tree
}

// Get returns the tree of a reference, which the caller must not change. It calls load unless it
// has the tree. Load must check the content's digest.
func (c *TreeCache) Get(ref offer.FileRef, load func() (Tree, error)) (Tree, error) {
	c.mu.Lock()
	tree, ok := c.find(ref)
	c.mu.Unlock()
	if ok {
		return tree, nil
	}

	tree, err := load()
	if err != nil {
		return Tree{}, err
	}
	parsed, _ := Parse(ref) // load has accepted it

	c.mu.Lock()
	defer c.mu.Unlock()
	if _, ok := c.find(ref); !ok { // a concurrent call may have added it
		c.trees = append(c.trees, cachedTree{ref, parsed.Size, tree})
		c.bytes += parsed.Size
	}
	for len(c.trees) > maxCachedTrees || len(c.trees) > 1 && c.bytes > maxCachedTreeBytes {
		c.bytes -= c.trees[0].size
		c.trees = slices.Delete(c.trees, 0, 1)
	}
	return tree, nil
}

func (c *TreeCache) find(ref offer.FileRef) (Tree, bool) {
	for _, cached := range c.trees {
		if cached.ref == ref {
			return cached.tree, true
		}
	}
	return Tree{}, false
}
