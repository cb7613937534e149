//go:build integration

package streams

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

var poll = harness.Poll{Timeout: testenv.Timeout, Pause: 20 * time.Millisecond, MaxPause: 200 * time.Millisecond}

// A cell is one way under one condition. Its directory has:
//
//   - data, the stream, and task, a script that prints or reads it;
//   - in and out, which are the client's input and output;
//   - got, which is what a task has read, and the marks that the script leaves as it goes.
type cell struct {
	*cluster
	way       *way
	condition *condition
	ctx       context.Context
	name, dir string
	stream    stream

	stderr   harness.Buffer // of commands
	received atomic.Int64
	done     atomic.Bool

	err     error // what the client has reported
	verdict verdict
}

// A stream is a file with seeded content.
type stream struct {
	path  string
	bytes int
	sum   [sha256.Size]byte
}

func (c *cluster) writeStream(bytes int, binary bool) stream {
	data := make([]byte, bytes)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(data)
	if !binary {
		const letters = "abcdefghijklmnopqrstuvwxyz01234\n"
		for i, b := range data {
			data[i] = letters[int(b)%len(letters)]
		}
	}
	s := stream{path: c.Path(fmt.Sprint("data", bytes)), bytes: bytes, sum: sha256.Sum256(data)}
	require.NoError(c.t, os.WriteFile(s.path, data, 0o644))
	return s
}

// play runs the ways side by side under one condition.
func (c *cluster) play(cond *condition, ways []*way) []*cell {
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*testenv.Timeout)
	var playing sync.WaitGroup
	defer playing.Wait()
	defer cancel()

	begun, ended := c.closeGate("begun"), c.closeGate("ended")
	streams := map[int]stream{}
	var cells []*cell
	for i, w := range ways {
		bytes := cond.bytesFor(w)
		if streams[bytes].path == "" {
			streams[bytes] = c.writeStream(bytes, cond.binary)
		}
		name := fmt.Sprint("cell", i)
		x := &cell{cluster: c, way: w, condition: cond, ctx: ctx, name: name, dir: c.Path(name), stream: streams[bytes]}
		x.prepare()
		cells = append(cells, x)
		playing.Go(x.run)
	}

	awaitAll := func(what string, holds func(*cell) bool) {
		require.NoError(c.t, poll.Await(ctx, func() error {
			if i := slices.IndexFunc(cells, func(x *cell) bool { return !holds(x) }); i >= 0 {
				return fmt.Errorf("%s has not %s: %s", cells[i].way.name, what, cells[i].stderr.String())
			}
			return nil
		}))
	}
	if cond.begin != nil {
		awaitAll("begun", (*cell).hasBegun)
		cond.begin(c)
		begun()
		awaitAll("passed its middle", func(x *cell) bool { return x.exists("middle") || x.done.Load() })
		cond.end(c)
		ended()
	}
	playing.Wait()
	return cells
}

// closeGate returns the function that lets scripts pass `flock -s` on the file.
func (c *cluster) closeGate(name string) (open func()) {
	f, err := os.Create(c.Path(name))
	require.NoError(c.t, err)
	c.t.Cleanup(func() { _ = f.Close() })
	require.NoError(c.t, f.Chmod(0o644))
	require.NoError(c.t, syscall.Flock(int(f.Fd()), syscall.LOCK_EX))
	return func() { require.NoError(c.t, syscall.Flock(int(f.Fd()), syscall.LOCK_UN)) }
}

func (x *cell) path(name string) string { return filepath.Join(x.dir, name) }

func (x *cell) exists(name string) bool {
	_, err := os.Stat(x.path(name))
	return err == nil
}

// hasBegun reports whether bytes have come through, or would have if the client read at once.
func (x *cell) hasBegun() bool {
	if x.way.has(sendsInput | readsAfterwards) {
		return x.exists("first")
	}
	return x.received.Load() > 0
}

func (x *cell) prepare() {
	must := func(err error) { require.NoError(x.t, err) }
	must(os.Mkdir(x.dir, 0o777))
	must(os.Chmod(x.dir, 0o777))
	must(os.Symlink(x.stream.path, x.path("data")))
	must(os.WriteFile(x.path("task"), []byte(x.script()), 0o644))
	if x.condition.localFails {
		must(os.Mkdir(x.path("in"), 0o755)) // it can be opened, but not read
		must(os.Symlink("/dev/full", x.path("out")))
		return
	}
	must(os.Symlink("data", x.path("in")))
	must(syscall.Mkfifo(x.path("out"), 0o666))
	must(os.Chmod(x.path("out"), 0o666))
}

// script returns the task's shell script.
func (x *cell) script() string {
	w, cond := x.way, x.condition
	lines := []string{"set -e", "cd " + x.dir, `[ "${MEROS_RANK:-0}" = 0 ] || exit 0`}
	add := func(more ...string) { lines = append(lines, more...) }
	if w.has(onTerminal) {
		add("stty raw")
	}
	if w.has(watches) {
		add("until [ -e attached ]; do printf '" + waitingLine + "' >&2; sleep 0.1; done")
	}
	if w.has(sendsInput) {
		add("exec >got")
	} else {
		add("exec <data")
	}

	switch {
	case cond.begin != nil && w.has(sendsInput): // what is on its way stays there during the fault
		add("head -c 100000", ": >first", "flock -s ../begun true", ": >middle", "flock -s ../ended true")
	case cond.begin != nil:
		third := fmt.Sprint("head -c ", x.stream.bytes/3)
		add(third, ": >first", "flock -s ../begun true", third, ": >middle", "flock -s ../ended true")
	case cond.late && w.has(sendsInput):
		add("head -c 1", ": >first", fmt.Sprint("sleep ", lateness.Seconds()))
	case cond.slow && w.has(sendsInput):
		add(": >first", fmt.Sprintf("for _ in $(seq %d); do head -c 262144; sleep 0.05; done", x.stream.bytes/262144))
	default:
		add(": >first")
	}
	add("cat", ": >last")
	return strings.Join(lines, "\n") + "\n"
}

func (x *cell) run() {
	defer x.done.Store(true)
	if x.way.has(sendsInput) {
		x.err = x.way.run(x)
		got, _ := os.ReadFile(x.path("got")) // a missing file has the wrong sum
		x.received.Store(int64(len(got)))
		x.verdict = x.judge(sha256.Sum256(got) == x.stream.sum)

		endedByUser := strings.HasSuffix(string(got), userEnd) || sha256.Sum256(got) == x.stream.sum
		if x.exists("last") && !endedByUser && x.verdict == announced {
			x.verdict = falseEnd
		}
		return
	}

	finish, err := x.receive()
	if err != nil {
		x.err = err
		return
	}
	x.err = x.way.run(x)
	x.verdict = x.judge(finish() == x.stream.sum)
}

// errSetUp marks a failure of the test itself, which is no announcement.
var errSetUp = errors.New("set-up")

func (x *cell) judge(intact bool) verdict {
	neverBegan := !x.exists("first") && x.received.Load() == 0 && !x.condition.localFails
	switch {
	case x.ctx.Err() != nil, errors.Is(x.err, errSetUp), neverBegan:
		return notPlayed
	case x.err != nil:
		return announced
	case intact:
		return whole
	}
	return silent
}

// receive reads the client's output as the condition says. After the client's end, finish returns the sum.
func (x *cell) receive() (finish func() [sha256.Size]byte, err error) {
	if x.condition.localFails {
		return func() (none [sha256.Size]byte) { return none }, nil
	}
	out, err := os.OpenFile(x.path("out"), os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	holder, err := os.OpenFile(x.path("out"), os.O_WRONLY, 0) // without a writer, out would end at once
	if err != nil {
		return nil, errors.Join(err, out.Close())
	}

	sum := sha256.New()
	var reading sync.WaitGroup
	reading.Go(func() {
		defer out.Close()
		for {
			n, err := io.CopyN(sum, out, 1+min(x.received.Load(), 32<<10))
			isFirst := x.received.Add(n) == n
			switch {
			case err != nil:
				return
			case x.condition.late && isFirst:
				_ = harness.Poll{Timeout: lateness, Pause: poll.Pause}.Until(x.ctx, "all is printed", func() bool { return x.exists("last") })
			case x.condition.slow:
				time.Sleep(8 * time.Millisecond)
			}
		}
	})
	return func() [sha256.Size]byte {
		_ = holder.Close()
		reading.Wait()
		return [sha256.Size]byte(sum.Sum(nil))
	}, nil
}

// command returns a shell line as a command. It may use $TASK, and $KEEP among the flags of meros.
func (x *cell) command(line string) *exec.Cmd {
	cmd := exec.CommandContext(x.ctx, "sh", "-c", line)
	cmd.Dir = x.dir
	cmd.Env = append(slices.Clone(x.env), "TASK=sh "+x.path("task"), "NAME="+x.name)
	if x.condition.rotates {
		cmd.Env = append(cmd.Env, "KEEP=--keep-output=10")
	}
	cmd.Stderr = &x.stderr
	cmd.WaitDelay = time.Second
	return cmd
}

// shell runs a line. A failure counts as announced only with a message.
func (x *cell) shell(line string) error { return x.outcome(x.command(line).Run()) }

func (x *cell) outcome(err error) error {
	if err == nil {
		return nil
	}
	message := strings.ReplaceAll(x.stderr.String(), waitingLine, "")
	if message == "" {
		return fmt.Errorf("%w: %w without a message", errSetUp, err)
	}
	return fmt.Errorf("%w: %s", err, message)
}
