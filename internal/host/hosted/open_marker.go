package hosted

import (
	"log/slog"
	"os"
	"path/filepath"
	"sync"

	"github.com/meros-project/meros/internal/base/osfile"
)

// An OpenMarker is an empty file that exists while a node last heard that its cluster enforces no
// policy. With it the node may serve its callers after a restart, before it reaches a leader. A nil
// OpenMarker is never set.
type OpenMarker struct {
	path string
	log  *slog.Logger

	mu      sync.Mutex
	written bool // Set has been called
	open    bool // by its last call
}

// NewOpenMarker returns the marker in a node's directory, or nil if dir is empty.
func NewOpenMarker(dir string, log *slog.Logger) *OpenMarker {
	if dir == "" {
		return nil
	}
	return &OpenMarker{path: filepath.Join(dir, "no-policy"), log: log}
}

// IsSet reports whether the file exists.
func (m *OpenMarker) IsSet() bool {
	if m == nil {
		return false
	}
	_, err := os.Stat(m.path)
	return err == nil
}

// Set creates or removes the file. It touches the disk only for a change.
func (m *OpenMarker) Set(open bool) {
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.written && m.open == open {
		return
	}

	m.written = true
	m.open = open
	if err := m.write(open); err != nil {
		m.log.Warn("failed to record whether the cluster has an access policy", "path", m.path, "policy", !open, "err", err)
	}
}

// write flushes only a removal, since a marker that is lost lets nobody in.
func (m *OpenMarker) write(open bool) error {
	if open {
		return os.WriteFile(m.path, nil, 0o600)
	}
	if !m.IsSet() {
		return nil
	}
	if err := os.Remove(m.path); err != nil {
		return err
	}
	return osfile.SyncDir(filepath.Dir(m.path))
}
