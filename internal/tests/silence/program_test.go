//go:build integration && linux

package silence

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/internal/testutil/bucket"
	"github.com/meros-project/meros/internal/testutil/synccluster"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/filestore/s3"
)

// A program is a shell script that can hang in a child, which holds its output open.
type program struct {
	t   *testing.T
	dir string
}

// The child reads a FIFO whose only writer is the test, so none outlives the test.
const script = `#!/bin/sh
dir=%s
if [ -e $dir/armed ]; then mv $dir/armed $dir/silent; printf '{'; fi
if [ -e $dir/silent ]; then cat $dir/fifo; exit 1; fi
%s
`

// newProgram makes a program in the PATH the world's peer, and returns its path.
func (w *world) newProgram(prefix, answer string) string {
	p := program{w.T, synccluster.MemoryDir(w.T)}
	w.peer = p
	require.NoError(w, syscall.Mkfifo(p.path("fifo"), 0o600))
	fifo, err := os.OpenFile(p.path("fifo"), os.O_RDWR, 0)
	require.NoError(w, err)
	w.Cleanup(func() { assert.NoError(w, errors.Join(os.Remove(fifo.Name()), fifo.Close())) })

	name := filepath.Join(os.Getenv(programsVariable), prefix+"-"+newName())
	syscall.ForkLock.RLock() // a child that inherits the open file would make it busy
	defer syscall.ForkLock.RUnlock()
	require.NoError(w, os.WriteFile(name, fmt.Appendf(nil, script, p.dir, answer), 0o755))
	return name
}

func (p program) path(name string) string { return filepath.Join(p.dir, name) }

func (p program) silence() { assert.NoError(p.t, os.WriteFile(p.path("silent"), nil, 0o600)) }

func (p program) silenceAtNextUse() { assert.NoError(p.t, os.WriteFile(p.path("armed"), nil, 0o600)) }

func (p program) comeBack() { assert.NoError(p.t, os.RemoveAll(p.path("silent"))) }

func (p program) isSilent() bool {
	_, err := os.Stat(p.path("silent"))
	return err == nil
}

func silentBucketCredentials(w *world) func() user {
	const life = 10 * time.Second
	program := w.newProgram("keys", fmt.Sprintf(`date -u -d '%.0f seconds' \
'+{"Version": 1, "AccessKeyId": "key", "SecretAccessKey": "secret", "Expiration": "%%FT%%TZ"}'`, life.Seconds()))
	endpoint := "http://" + w.serveReally(bucket.Dir(synccluster.MemoryDir(w.T)))

	return func() user {
		files, err := s3.New(s3.Config{Bucket: "bucket", Endpoint: endpoint, Region: "r", Credentials: s3.CommandCredentials(program)})
		require.NoError(w, err)
		leader, stop := w.startMaster(w.address, meros.Config{Master: master.Config{Files: files}})
		return user{stop: stop, leader: leader, work: putFile(leader), cached: life}
	}
}
