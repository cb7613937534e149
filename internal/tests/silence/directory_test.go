//go:build integration && linux

package silence

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/backup"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer/access/auditlog"
)

// A mount covers a directory with a FUSE file system that never answers, like a hard NFS mount whose
// server is down.
type mount struct {
	t   *testing.T
	dir string
	// inner is a directory in dir that an exchange reaches only after its first calls. Without one, Read
	// marks the middle of an exchange.
	inner string
	armed atomic.Bool

	mu      sync.Mutex
	covered string // empty unless it is mounted
	fuse    int
}

// newMount makes a new directory the world's peer.
func (w *world) newMount(inner string) *mount {
	m := &mount{t: w.T, dir: testenv.WorkDir(w), inner: inner}
	w.peer = m
	return m
}

func (m *mount) cover(dir string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	fuse, err := syscall.Open("/dev/fuse", syscall.O_RDWR|syscall.O_CLOEXEC, 0)
	if !assert.NoError(m.t, err, "missing prerequisite: /dev/fuse") {
		return
	}

	m.fuse = fuse
	m.covered = dir
	options := fmt.Sprintf("fd=%d,rootmode=40000,user_id=0,group_id=0,allow_other", fuse)
	assert.NoError(m.t, syscall.Mount("silent", dir, "fuse", syscall.MS_NOSUID|syscall.MS_NODEV, options))
}

func (m *mount) silence() { m.cover(m.dir) }

func (m *mount) silenceAtNextUse() {
	if m.inner == "" {
		m.armed.Store(true)
		return
	}
	m.cover(filepath.Join(m.dir, m.inner))
}

func (m *mount) isSilent() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.covered != ""
}

func (m *mount) comeBack() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.covered == "" {
		return
	}

	assert.NoError(m.t, syscall.Close(m.fuse)) // which aborts the calls that wait
	assert.NoError(m.t, syscall.Unmount(m.covered, syscall.MNT_DETACH))
	m.covered = ""
}

// Read is the middle of an upload. It silences an armed mount once the master has begun to write.
func (m *mount) Read([]byte) (int, error) {
	if m.armed.Swap(false) {
		assert.Eventually(m.t, func() bool {
			begun, _ := filepath.Glob(filepath.Join(m.dir, "*", "*", ".partial-*"))
			return len(begun) > 0
		}, time.Minute, 10*time.Millisecond)
		m.silence()
	}
	return 0, io.EOF
}

func silentFiles(w *world) func() user {
	m := w.newMount("")
	start := w.commandLine("--files", m.dir)
	return func() user {
		leader, stop := start()
		return user{stop: stop, leader: leader, work: func(ctx context.Context) error {
			data := bytes.Repeat([]byte(rand.Text()), 10_000)
			content := files.Content{Kind: files.KindFile, Digest: fmt.Sprintf("%x", sha256.Sum256(data)), Size: int64(len(data))}
			body := io.MultiReader(bytes.NewReader(data[:len(data)/2]), m, bytes.NewReader(data[len(data)/2:]))
			_, err := (&files.Client{Transport: leader, Patience: time.Minute}).PutOnce(ctx, content, body)
			return err
		}}
	}
}

func silentBackups(w *world) func() user {
	key, err := backup.NewKey()
	require.NoError(w, err)
	start := w.commandLine("--backup", w.newMount("data").dir, "--backup-key", key.Public()[0])
	return func() user {
		leader, stop := start()
		return user{stop: stop, leader: leader, work: createBackup(leader)}
	}
}

// silentAuditLog has records that fill a file each. Only a rotation meets the mount, which cannot cover
// a file that is open.
func silentAuditLog(w *world) func() user {
	m := w.newMount(".")
	uncovered, err := os.OpenRoot(m.dir)
	require.NoError(w, err)
	w.Cleanup(func() {
		_ = uncovered.Close()
		// The last records are still being written.
		assert.Eventually(w, func() bool { return os.RemoveAll(m.dir) == nil }, undelayed, 100*time.Millisecond)
	})
	isRecorded := func(name string) bool {
		logs, _ := fs.Glob(uncovered.FS(), "audit.log*")
		return slices.ContainsFunc(logs, func(log string) bool {
			text, _ := uncovered.ReadFile(log)
			return bytes.Contains(text, []byte(name))
		})
	}

	path := filepath.Join(m.dir, "audit.log")
	startCommand := w.commandLine("--audit-log", path)
	startEmbedded := func() (*client.Client, func()) {
		log, err := auditlog.Open(auditlog.Config{Path: path, MaxSize: 1, Keep: 100})
		require.NoError(w, err)
		leader, stop := w.startMaster(w.address, meros.Config{Auditor: log})
		return leader, func() {
			stop()
			_ = log.Close() // it fails during a silence
		}
	}
	start := startEmbedded
	if w.at == beforeStart {
		start = startCommand
	}

	return func() user {
		leader, stop := start()
		return user{stop: stop, leader: leader, work: func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, 5*time.Second) // the end of a silence fails the write in flight
			defer cancel()
			role := newName()
			if err := leader.SetWeight(ctx, role, 2000); err != nil {
				return err
			}
			return until(ctx, func() bool { return isRecorded(role) })
		}}
	}
}
