//go:build unix

package supervisor

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

// runFile holds the records of a container, one on each line: the kind, a checksum and JSON. The
// slave writes the launch record, and the supervisor appends the rest. They share a file because
// creating files is expensive. It is never synced, since no task survives a reboot.
const runFile = "run"

// The kinds of records. The strings are a stored format.
const (
	launchKind  = "order"   // what the container was started with
	processKind = "process" // the first process
	exitKind    = "exit"    // how it ended
)

// A launchRecord holds what a container was started with. A restarted slave reads its Spec and
// Boot. Records of earlier releases have the plan too.
type launchRecord struct {
	Spec *isolation.Spec
	Boot string

	OutputBytes int64
	OutputFiles int
	LeaseUntil  time.Duration // the first deadline of a lease, by process.Clock
}

// ofEarlierBoot reports whether the machine was rebooted since, so that nothing of the container
// runs. It is false for an unreadable launch record.
func (o launchRecord) ofEarlierBoot() bool { return o.Boot != "" && o.Boot != proctree.BootID() }

// An exitReport says how a container ended.
type exitReport struct {
	Exit    offer.Exit
	Unknown bool   // Exit was lost, or means nothing
	Failed  string // why the task never started; empty if it did
	Expired bool   // it was killed because its lease expired

	startCause

	Shutdown    bool `json:",omitempty"` // the supervisor got SIGTERM; Unknown is set too
	Unsignalled bool `json:",omitempty"` // it got no stop signal; supervisors of earlier releases never set it

	// These are of the first process; see outcome. Supervisors of earlier releases omit them.
	CPUTime    time.Duration `json:",omitzero"`
	PeakMemory uint64        `json:",omitzero"`

	OutputTime time.Duration `json:",omitzero"` // the processor time for copying its output
}

// errDamaged says that a record is torn, or not what was written.
var errDamaged = errors.New("is damaged")

func runPath(dir string) string { return filepath.Join(dir, runFile) }

// checksum is FNV-1a, which detects every change of a single byte.
func checksum(kind string, body []byte) uint64 {
	h := fnv.New64a()
	_, _ = io.WriteString(h, kind)
	_, _ = h.Write(body)
	return h.Sum64()
}

// The launch record is padded so that the later records fit into its last disk block. An exit can
// then be recorded on a full disk.
const (
	blockBytes = 1 << 10 // the smallest common block size
	laterBytes = 384     // a process record, and an exit without a long message
)

func encodeRecord(kind string, v any) ([]byte, error) {
	body, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	if kind == launchKind {
		end := len(kind) + 1 + 16 + 1 + len(body) + 1
		if left := (blockBytes - end%blockBytes) % blockBytes; left < laterBytes {
			body = append(body, bytes.Repeat([]byte{' '}, left+1)...) // into the next block
		}
	}
	return fmt.Appendf(nil, "%s %016x %s\n", kind, checksum(kind, body), body), nil
}

// writeLaunchRecord replaces the run file. No earlier attempt may be able to start the container.
func writeLaunchRecord(dir string, o *launchRecord) error {
	return writeRecord(dir, launchKind, o, os.O_TRUNC|os.O_CREATE)
}

// appendRecord adds a record in one write. A reader never takes a part of it for a whole record.
func appendRecord(dir, kind string, v any) error { return writeRecord(dir, kind, v, os.O_APPEND) }

// fullDiskTimeout is how long a supervisor waits for space to record an exit.
const fullDiskTimeout = time.Minute

// appendExit records how a container ended, also on a full disk. The room behind the launch record
// holds an exit status but not every message, which is then shortened. A copy-on-write file system
// may need new space even for that room, so appendExit then waits for the slave to free some.
func appendExit(dir string, rep exitReport) error {
	const shortest = 40 // bytes of a message
	for deadline := time.Now().Add(fullDiskTimeout); ; {
		before, err := os.Stat(runPath(dir))
		if err != nil {
			return err
		}
		err = appendRecord(dir, exitKind, rep)
		if !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EDQUOT) || time.Now().After(deadline) {
			return err
		}
		if err := os.Truncate(runPath(dir), before.Size()); err != nil { // drop a partial record
			return err
		}
		if len(rep.Failed) > shortest {
			rep.Failed = strings.ToValidUTF8(rep.Failed[:len(rep.Failed)/2], "") + "..."
		} else {
			time.Sleep(100 * time.Millisecond)
		}
	}
}

func writeRecord(dir, kind string, v any, flags int) error {
	b, err := encodeRecord(kind, v)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(runPath(dir), os.O_WRONLY|flags, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(b)
	return errors.Join(err, f.Close())
}

// readRecord reads the record of a kind. If there is none, the error is fs.ErrNotExist, or
// errDamaged if an unreadable line may have been that record.
func readRecord(dir, kind string, v any) error {
	path := runPath(dir)
	b, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return findRecord(path, b, kind, v)
}

func findRecord(path string, b []byte, kind string, v any) error {
	missing := fmt.Errorf("%s: no record %q: %w", path, kind, fs.ErrNotExist)
	for number := 1; len(b) > 0; number++ {
		text, rest, whole := bytes.Cut(b, []byte{'\n'})
		b = rest
		name, text, _ := bytes.Cut(text, []byte{' '})
		sum, body, _ := bytes.Cut(text, []byte{' '})
		want, err := strconv.ParseUint(string(sum), 16, 64)
		switch {
		case !whole || err != nil || len(sum) != 16 || want != checksum(string(name), body):
			missing = fmt.Errorf("%s: line %d %w", path, number, errDamaged)
		case string(name) != kind:
		case json.Unmarshal(body, v) != nil:
			return fmt.Errorf("%s: line %d %w", path, number, errDamaged)
		default:
			return nil
		}
	}
	return missing
}
