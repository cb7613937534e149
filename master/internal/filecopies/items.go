package filecopies

import (
	"iter"
	"os"
	"path/filepath"
	"strings"

	"github.com/meros-project/meros/internal/api/fileserver"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/storage/copyfile"
	"github.com/meros-project/meros/master/internal/items"
)

// The items are a stored format.
const (
	// copyKind has an item for each object, under its key within the cluster's directory. The value
	// is the name of its copy.
	copyKind = "file-copy"
	// stateKind has the floor, and the marker of a whole store.
	stateKind          = "file-copy-state"
	floorKey, wholeKey = "floor", "whole"
)

// ArchiveDir has the history of removed slaves. Unlike the files of jobs, it does not raise the log's
// feature level, and stays in plain files until they have.
const ArchiveDir = "removed/"

func isArchived(key string) bool { return strings.HasPrefix(key, ArchiveDir) }

// lookup returns the copy that a table names for a key. The item is nil if there is none.
func lookup(table *registry.Items, key string) (copyfile.Copy, *registry.Item) {
	if it, found := table.Get(copyKind, key); found {
		if c, ok := copyfile.Parse(key, string(it.Value)); ok {
			return c, it
		}
	}
	return copyfile.Copy{}, nil
}

// named yields all copies of a table.
func named(table *registry.Items) iter.Seq2[copyfile.Copy, *registry.Item] {
	return func(yield func(copyfile.Copy, *registry.Item) bool) {
		for it := range table.OfKind(copyKind) {
			if c, ok := copyfile.Parse(it.Key, string(it.Value)); ok && !yield(c, it) {
				return
			}
		}
	}
}

// floorOf returns the empty string, below which no name sorts, for a table without a floor.
func floorOf(table *registry.Items) string {
	if it, ok := table.Get(stateKind, floorKey); ok {
		return string(it.Value)
	}
	return ""
}

func isWhole(table *registry.Items) bool {
	_, whole := table.Get(stateKind, wholeKey)
	return whole
}

// wasOpened reports whether a leader has ever served the cluster's file store.
func wasOpened(table *registry.Items) bool {
	_, opened := table.Get(items.FilesKind, "")
	return opened
}

// recordOf returns the zero Record for a store that was never opened.
func recordOf(table *registry.Items) fileserver.Record {
	if it, opened := table.Get(items.FilesKind, ""); opened {
		return fileserver.ReadRecord(it.Value)
	}
	return fileserver.Record{}
}

func setState(key, value string) registry.ItemChange {
	return registry.ItemChange{Kind: stateKind, Key: key, Version: registry.AnyVersion, Value: []byte(value)}
}

// Count returns how many objects the masters keep copies of.
func Count(table *registry.Items) int { return table.Count(copyKind) }

// ForRestore returns the changes to a saved table whose files are restored as plain ones into dir. It
// keeps the copies that are still there, since the backup may lack their files.
func ForRestore(table *registry.Items, dir, cluster string) (changes []registry.ItemChange) {
	for it := range table.OfKind(stateKind) {
		changes = append(changes, items.Delete(it))
	}
	for c, it := range named(table) {
		if _, err := os.Stat(filepath.Join(dir, copyfile.Dir, cluster, c.FileName())); err != nil {
			changes = append(changes, items.Delete(it))
		}
	}
	return changes
}
