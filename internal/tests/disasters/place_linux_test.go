//go:build integration

package disasters

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/testutil/advice"
	"github.com/meros-project/meros/internal/testutil/bucket"
)

const (
	bucketAddress = "10.0.0.2:9000" // in the world's namespace
	placeDiskSize = 1 << 30
)

var bucketKeys = []string{"AWS_ACCESS_KEY_ID=made-up", "AWS_SECRET_ACCESS_KEY=also-made-up"}

func (b *backups) makePlace(w *world, h history) {
	disk := w.newPath("disk")
	check(os.Mkdir(disk, 0o700))
	if h.has("fill") {
		check(unix.Mount("tmpfs", disk, "tmpfs", 0, fmt.Sprint("size=", placeDiskSize)))
	}
	b.dir = filepath.Join(disk, "place")
	check(os.Mkdir(b.dir, 0o700))
	b.place = b.dir
	if h.has("bucket") {
		b.serveBucket(w)
	}
	b.keyFile = w.newPath("key")
	desk := &site{w: w, config: filepath.Join(w.newPath("operator"), "config.yaml")}
	b.publicKey = strings.TrimSpace(desk.must("backup", "key", b.keyFile).out)
}

func (b *backups) serveBucket(w *world) {
	var listener net.Listener
	check(w.space.Do(func() (err error) {
		listener, err = net.Listen("tcp", bucketAddress)
		return err
	}))
	b.bucket = &http.Server{Handler: bucket.Dir(b.dir)}
	go b.bucket.Serve(listener)
	b.place = "s3://backups?endpoint=http://" + bucketAddress
}

func (b *backups) inDirectory() bool { return b.place != "" && b.bucket == nil }

func (b *backups) find(pattern string) []string {
	paths, err := filepath.Glob(filepath.Join(b.dir, pattern))
	check(err)
	return paths
}

// doubts are the problems that warn of the backup that meros status shows. A backup that is late or
// incomplete, or whose successor fails, must still restore.
var doubts = []string{"backup-missing", "backup-unreachable"}

// checkRestorable expects the backup that meros status shows to restore from every master's host.
func (w *world) checkRestorable(state status) *failure {
	id := state.Backups.LastID
	if id == "" || len(state.withCode(doubts...)) > 0 {
		return nil
	}
	tried := map[string]bool{}
	for _, m := range w.original.masters {
		place := cmp.Or(m.ownPlace, w.backups.place)
		if tried[place] {
			continue
		}
		tried[place] = true
		if a := w.rehearse(place, id); !a.ok() {
			return unmet(ruleRestorable, "on the host of %s: %v", m.name, a)
		}
	}
	return nil
}

// rehearse restores a backup as a copy, which leaves no record in the place, and discards the result.
func (w *world) rehearse(place string, args ...string) answer {
	dir := filepath.Join(w.dir, "rehearsal")
	defer os.RemoveAll(dir)
	command := []string{"backup", "copy", place, "--key-file", w.backups.keyFile, "--secrets", "--work-dir", dir, "--advertise", "10.77.2.1:5050"}
	return w.original.ask(append(command, args...)...)
}

// awaitProblem waits until the original reports one of the codes.
func (w *world) awaitProblem(codes ...string) {
	w.await(func() *failure {
		var state status
		f := w.original.read(&state, "status")
		if f == nil && len(state.withCode(codes...)) == 0 {
			return unmet(ruleUnseen, "there is no problem %v%v", codes, state)
		}
		return f
	})
}

// awaitSoundPlace waits until no problem doubts the backups. Lost ones need the operator's word.
func (w *world) awaitSoundPlace(lostForGood bool) {
	advisor := newFollower(w.original)
	w.await(func() *failure {
		var state status
		f := w.original.read(&state, "status")
		for _, p := range state.withCode(doubts...) {
			if lostForGood {
				advisor.run(advice.Commands(p.Advice)[0])
			}
			f = unmet(ruleAdvice, "the place is sound again, but: %v", p)
		}
		return f
	})
}

// emptyPlace unmounts the place for a while, or with the pick 1 deletes all that it has.
func (w *world) emptyPlace(pick int) bool {
	b := &w.backups
	if b.place == "" {
		return false
	}
	away := fmt.Sprint(b.dir, "-", w.next())
	check(os.Mkdir(away, 0o700))
	swap := func() {
		w.note("mv --exchange %s %s", b.dir, away)
		check(unix.Renameat2(unix.AT_FDCWD, b.dir, unix.AT_FDCWD, away, unix.RENAME_EXCHANGE))
	}
	w.original.insist("backup", "create")
	swap()
	w.original.insist("backup", "create")
	w.awaitProblem("backup-missing")
	lostForGood := pick%2 == 1
	if lostForGood {
		b.all = filter(b.all, func(saved *madeBackup) bool { return saved.id == "" })
	} else {
		swap()
	}
	w.createBackup(0)
	w.awaitSoundPlace(lostForGood)
	return true
}

// unsharePlace lets a master have its own disk at the place's path for a while.
func (w *world) unsharePlace(pick int) bool {
	if !w.backups.inDirectory() {
		return false
	}
	s := w.original
	m := choose(s.masters, pick)
	m.ownPlace = w.newPath("own-disk")
	check(os.Mkdir(m.ownPlace, 0o700))
	s.restart(m)
	s.insist("backup", "create")
	w.settle()
	w.awaitProblem(doubts...)
	m.ownPlace = ""
	s.restart(m)
	w.awaitSoundPlace(true)
	return true
}

// fillPlace gives a job a file that does not fit, then takes all room, and then enlarges the disk.
func (w *world) fillPlace(int) bool {
	b, s := &w.backups, w.original
	if !b.inDirectory() {
		return false
	}
	var last struct {
		StateBytes int64 `json:"state_bytes"`
	}
	s.insist("backup", "create", "--json").decode(&last)
	room := 6*last.StateBytes + 1<<20
	w.leaveRoom(room)
	input, content := w.newPath("input"), make([]byte, 2*room)
	_, _ = rand.Read(content)
	w.write(input, string(content))
	w.submit(fmt.Sprint("original-large", w.next()), "--hold", "--in", input, "--", "true")
	w.await(func() *failure {
		if a := s.try("backup", "create"); !strings.Contains(a.errors, "can be restored, but lacks files") {
			return unmet(ruleFull, "a file that does not fit should make a backup incomplete: %v", a)
		}
		return nil
	})

	w.leaveRoom(0)
	w.await(func() *failure {
		s.try("backup", "create")
		if data, lists := b.find("data/"+b.lastSeries()+"/2*"), b.find("backups/"+b.lastSeries()+"/2*"); len(data) != len(lists) {
			return unmet(ruleFull, "%d backups have the directories %v", len(lists), data)
		}
		return nil
	})
	w.awaitProblem("backup-failed")
	w.settle()
	w.leaveRoom(placeDiskSize)
	return w.createBackup(0)
}

// lastSeries returns the series of the backup that was taken last.
func (b *backups) lastSeries() string {
	byID := func(x, y string) int { return strings.Compare(filepath.Base(x), filepath.Base(y)) }
	return filepath.Base(filepath.Dir(slices.MaxFunc(b.find("backups/*/2*"), byID)))
}

// leaveRoom resizes the place's disk. A backup in flight can make that fail.
func (w *world) leaveRoom(bytes int64) {
	w.note("the place has %d bytes free", bytes)
	disk := filepath.Dir(w.backups.dir)
	w.await(func() *failure {
		var use unix.Statfs_t
		check(unix.Statfs(disk, &use))
		used := int64(use.Blocks-use.Bfree) * int64(use.Bsize)
		if err := unix.Mount("tmpfs", disk, "tmpfs", unix.MS_REMOUNT, fmt.Sprint("size=", used+bytes)); err != nil {
			return unmet(ruleSetUp, "resize %s: %v", disk, err)
		}
		return nil
	})
}

// archivePlace lets a lifecycle rule move the copies of files to cold storage before the next backup.
// The operator retrieves them afterwards, for the sake of earlier series.
func (w *world) archivePlace(int) bool {
	b, s := &w.backups, w.original
	if b.bucket == nil {
		return false
	}
	var before struct{ ID string }
	s.insist("backup", "create", "--json").decode(&before)
	copies := b.find("data/*/files/*.age")
	w.note("the bucket archives %d objects", len(copies))
	for _, path := range copies {
		check(bucket.SetArchived(path, true))
	}
	if a := w.rehearse(b.place, before.ID, "--skip-damaged-files"); !a.ok() {
		fail(ruleStep, "--skip-damaged-files with archived copies: %v", a)
	}
	s.insist("backup", "create")
	w.settle()
	for _, path := range b.find("data/*/files/*.age") {
		check(bucket.SetArchived(path, false))
	}
	return true
}
