//go:build integration

package silence

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/cli"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/synccluster"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/backup"
	"github.com/meros-project/meros/master/client"
)

const ownMounts = "TEST_SILENCE_OWN_MOUNTS"

// TestDirectories runs meros master in real time, since a system call that hangs stops virtual time.
func TestDirectories(t *testing.T) {
	testenv.Root(t)
	if os.Getenv(ownMounts) == "" { // no other process may meet the mounts, and none outlives a crash
		child := testenv.Child(ownMounts + "=1")
		child.Args = []string{child.Args[0], "-test.run=^TestDirectories$", "-test.timeout=3m"}
		child.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
		out, err := child.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return
	}
	testenv.ExitWithParent()

	var all sync.WaitGroup // they mostly wait, so -parallel need not limit them
	defer all.Wait()
	for _, d := range dependencies {
		if d.directory == "" {
			continue
		}
		story := directoryStories[d.directory]
		for _, at := range story.moments {
			all.Go(func() {
				t.Run(d.name+"/"+string(at), func(t *testing.T) {
					m := &mount{t: t, dir: t.TempDir(), fuse: -1}
					play(t, d, at, m, story.setUp(t, m))
				})
			})
		}
	}
}

var directoryStories = map[string]struct {
	moments []moment
	setUp   func(*testing.T, *mount) (start func() user)
}{
	"--files":  {[]moment{beforeStart, whileIdle, midExchange}, silentFiles},
	"--backup": {[]moment{beforeStart, whileIdle}, silentBackups},
}

// A mount covers a directory with a FUSE file system that never answers, like a hard NFS mount whose
// server is down.
type mount struct {
	t     *testing.T
	dir   string
	armed atomic.Bool

	mu   sync.Mutex
	fuse int // -1 unless it is mounted
}

func (m *mount) silence() {
	m.mu.Lock()
	defer m.mu.Unlock()
	fuse, err := syscall.Open("/dev/fuse", syscall.O_RDWR|syscall.O_CLOEXEC, 0)
	if !assert.NoError(m.t, err, "missing prerequisite: /dev/fuse") {
		return
	}

	m.fuse = fuse
	options := fmt.Sprintf("fd=%d,rootmode=40000,user_id=0,group_id=0", fuse)
	assert.NoError(m.t, syscall.Mount("silent", m.dir, "fuse", syscall.MS_NOSUID|syscall.MS_NODEV, options))
}

func (m *mount) silenceAtNextUse() { m.armed.Store(true) }

func (m *mount) comeBack() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.fuse < 0 {
		return
	}

	assert.NoError(m.t, syscall.Close(m.fuse)) // which aborts the calls that wait
	assert.NoError(m.t, syscall.Unmount(m.dir, syscall.MNT_DETACH))
	m.fuse = -1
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

// commandLine returns a function that starts meros master, each time with the same directory.
func commandLine(t *testing.T, flags ...string) (start func() (_ *client.Client, stop func())) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, listener.Close())
	address := listener.Addr().String()
	args := append([]string{"master", "--listen", address, "--work-dir", synccluster.MemoryDir(t)}, flags...)

	var log harness.Buffer
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(log.String())
		}
	})
	leader, err := client.New(client.Config{Masters: []string{address}})
	require.NoError(t, err)
	t.Cleanup(leader.Close)

	return func() (*client.Client, func()) {
		root := cli.RootFor(args)
		root.SetArgs(args)
		root.SetOut(&log)
		root.SetErr(&log)
		p := synccluster.Start(context.Background(), root.ExecuteContext)
		assert.Eventually(t, func() bool {
			_, err := leader.Problems(context.Background())
			return err == nil
		}, time.Minute, 100*time.Millisecond)
		return leader, sync.OnceFunc(func() { assert.NoError(t, p.Stop()) })
	}
}

func silentFiles(t *testing.T, m *mount) func() user {
	start := commandLine(t, "--files", m.dir)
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

func silentBackups(t *testing.T, m *mount) func() user {
	key, err := backup.NewKey()
	require.NoError(t, err)
	start := commandLine(t, "--backup", m.dir, "--backup-key", key.Public()[0])
	return func() user {
		leader, stop := start()
		return user{stop: stop, leader: leader, work: createBackup(leader)}
	}
}
