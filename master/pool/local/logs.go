package local

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// keepLog saves the log of a machine that is being deleted, which may be all that says why it failed.
// Errors are ignored, since they must not keep the machine.
func (p Provider) keepLog(m *machine) {
	dir := filepath.Join(p.Dir, "deleted.logs") // no key has a dot
	_ = os.MkdirAll(dir, 0o700)
	_ = os.Rename(filepath.Join(m.dir, "slave.log"), filepath.Join(dir, filepath.Base(m.dir)+".log"))
	entries, _ := os.ReadDir(dir)
	var logs []fs.FileInfo
	for _, e := range entries {
		if info, err := e.Info(); err == nil && filepath.Ext(e.Name()) == ".log" {
			logs = append(logs, info)
		}
	}
	slices.SortFunc(logs, func(a, b fs.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	for _, old := range logs[min(len(logs), MaxMachines):] {
		_ = os.Remove(filepath.Join(dir, old.Name()))
	}
}
