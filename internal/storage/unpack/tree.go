package unpack

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/meros-project/meros/internal/storage/volumetar"
)

const (
	maxDepth = 128  // folders above an entry
	maxName  = 4096 // bytes of a name, and of a link's target

	maxKept = 128 << 20 // bytes of the names of directories and omitted entries, which stay in memory
)

// A tree is the folder that is written to.
type tree struct {
	*meter
	root *os.Root
	open []openDir // by depth
	dirs []dirMode // set when all is written: a folder may be closed to its own owner
	buf  []byte

	asRoot bool
	holes  volumetar.HoleFinder
	began  time.Time // replaces implausible times, so that no such file seems newer than another

	omitted map[string]bool // devices and fifos that were left out of a Rootfs
	kept    int             // see maxKept
}

// keep accounts for a name that stays in memory.
func (t *tree) keep(name string) error {
	if t.kept += len(name) + 64; t.kept > maxKept {
		return fmt.Errorf("the names and attributes of directories take more than %d MiB, the most that is allowed", maxKept>>20)
	}
	return nil
}

type dirMode struct {
	name     string
	mode     fs.FileMode
	changed  time.Time
	extended volumetar.Attributes
}

// An attributes is what is known of an entry beside its content.
type attributes struct {
	mode     fs.FileMode
	uid, gid int
	changed  time.Time
	extended volumetar.Attributes
	sparse   bool  // blocks of zeros become holes
	size     int64 // needed only with sparse
}

func newTree(m *meter, root *os.Root) *tree {
	return &tree{meter: m, root: root, asRoot: os.Geteuid() == 0, buf: make([]byte, 64<<10), omitted: map[string]bool{}, began: time.Now()}
}

// clean checks a name and returns it in its simplest form; "." is the folder itself.
func (t *tree) clean(name string) (string, error) {
	if t.o.Rootfs && strings.HasPrefix(name, "/") { // as ko, kaniko and Nix write layers
		name = cmp.Or(strings.TrimLeft(name, "/"), ".")
	}
	switch {
	case name == "":
		return "", errors.New("has no name")
	case len(name) > maxName:
		return "", fmt.Errorf("has a name of %d bytes (allowed: at most %d)", len(name), maxName)
	case strings.HasPrefix(name, "/"):
		return "", errors.New("has an absolute name")
	case strings.IndexByte(name, 0) >= 0:
		return "", errors.New("has a name with a zero byte")
	}
	depth := 0
	for part := range strings.SplitSeq(name, "/") {
		if part == ".." {
			return "", errors.New(`has a name with ".."`)
		}
		depth++
	}
	if depth > maxDepth {
		return "", fmt.Errorf("is nested %d directories deep (allowed: at most %d)", depth, maxDepth)
	}
	return strings.Clone(path.Clean(name)), nil // it may be part of a large header
}

// begin counts an entry and checks its name; skip says that it is left out.
func (t *tree) begin(raw string) (name string, skip bool, err error) {
	if err := t.entry(); err != nil {
		return "", false, err
	}
	if name, err = t.clean(raw); err != nil {
		return "", false, err
	}
	if name, err = t.resolve(name); err != nil {
		return "", false, err
	}
	if slices.Contains(t.o.Reserved, name) {
		return "", false, errors.New("has a name that is reserved")
	}
	if t.o.Entry != nil && name != "." {
		keep, err := t.o.Entry(name)
		return name, !keep, err
	}
	return name, false, nil
}

// place makes an entry that is not a folder, and returns where it is, as parent does. Create must fail
// with fs.ErrExist if the name is taken, so that nothing is written through a link.
func (t *tree) place(name string, create func(dir *os.Root, base string) error) (dir *os.Root, base string, err error) {
	if name == "." {
		return nil, "", errors.New("would replace the target directory")
	}
	delete(t.omitted, name)
	if dir, base, err = t.parent(name); err != nil {
		return nil, "", err
	}

	err = create(dir, base)
	if errors.Is(err, fs.ErrExist) {
		if err = removeFile(dir, base); err == nil {
			err = create(dir, base)
		}
	}
	return dir, base, plain(err)
}

func removeFile(dir *os.Root, base string) error {
	st, err := dir.Lstat(base)
	if err != nil {
		return err
	}
	if st.IsDir() {
		return errors.New("would replace a directory")
	}
	return dir.Remove(base)
}

// bits are the permissions that an entry gets.
func (t *tree) bits(mode fs.FileMode) fs.FileMode {
	keep := fs.ModePerm
	if t.o.Rootfs {
		keep |= fs.ModeSticky
		if t.o.Setuid {
			keep |= fs.ModeSetuid | fs.ModeSetgid
		}
		if mode &= keep; !t.asRoot {
			mode |= 0o400 // who owns it all must be able to read it, to copy and to count
		}
		return mode
	}
	return mode&keep | 0o400
}

func (t *tree) dir(name string, a attributes) error {
	if name == "." && !t.o.Rootfs {
		return nil
	}
	dir, err := t.enterReplacing(name)
	if err != nil {
		return err
	}
	mode := t.bits(a.mode)
	if !t.o.Rootfs || !t.asRoot {
		mode |= 0o700 // its owner can enter it, and delete it
	}
	if t.o.Volume {
		mode |= a.mode & fs.ModeSetgid
	}
	t.kept += a.extended.Size() + 128*len(a.extended)
	if err := t.keep(name); err != nil {
		return err
	}
	t.dirs = append(t.dirs, dirMode{name, mode, a.changed, a.extended})
	return t.own(dir, ".", a)
}

func (t *tree) file(name string, a attributes, content io.Reader) error {
	var f *os.File
	dir, base, err := t.place(name, func(dir *os.Root, base string) (err error) {
		// O_NONBLOCK does nothing to a regular file, but saves package os four calls to set and clear it.
		f, err = dir.OpenFile(base, os.O_WRONLY|os.O_CREATE|os.O_EXCL|syscall.O_NONBLOCK, 0o600)
		return err
	})
	if err != nil {
		return err
	}

	if err = t.fill(f, a, content); err == nil {
		err = t.own(dir, base, a)
	}
	if err == nil {
		err = a.extended.Set(f)
	}
	if err == nil {
		err = f.Chmod(t.bits(a.mode))
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = t.setTime(dir, base, a.changed)
	}
	if err != nil {
		_ = dir.Remove(base)
	}
	return plain(err)
}

// setTime gives a file or a directory its time from the archive, if that has one.
func (t *tree) setTime(dir *os.Root, base string, changed time.Time) error {
	if changed.IsZero() {
		return nil
	}
	if t.o.Rootfs {
		return dir.Chtimes(base, changed, changed)
	}

	// Python's zipfile refuses local times before 1980, and make never catches up with the future.
	tooOld := changed.Add(-maxZoneOffset).UTC().Year() < firstZipYear
	if tooOld || changed.After(t.began) {
		changed = t.began
	}
	_ = dir.Chtimes(base, time.Time{}, changed) // a file system that refuses must not fail the task
	return nil
}

// Copies go through the meter and the buffer, whatever else the two sides could do.
type (
	onlyWriter struct{ io.Writer }
	onlyReader struct{ io.Reader }
)

func (t *tree) symlink(name, target string, a attributes) error {
	if target == "" || len(target) > maxName || strings.IndexByte(target, 0) >= 0 {
		return errors.New("is a link with an invalid target")
	}
	mayLeadOut := t.o.Rootfs || t.o.AbsoluteLinks && path.IsAbs(target)
	if !mayLeadOut && !staysInside(name, target) {
		return fmt.Errorf("is a link that leads out, to %s", shown(target))
	}
	dir, base, err := t.place(name, func(dir *os.Root, base string) error { return dir.Symlink(target, base) })
	if err != nil {
		return err
	}
	return t.own(dir, base, a)
}

// staysInside reports whether a link leads to the inside however it is followed. Because every folder above an entry is a real one, what
// climbs at most to the top and then only goes down cannot leave, not even by way of other links, which do the same.
func staysInside(name, target string) bool {
	if strings.HasPrefix(target, "/") {
		return false
	}
	depth := strings.Count(name, "/")
	down := false
	for part := range strings.SplitSeq(target, "/") {
		switch part {
		case "", ".":
		case "..":
			if depth--; down || depth < 0 {
				return false
			}
		default:
			down = true
		}
	}
	return true
}

func (t *tree) hardlink(name, target string) error {
	target, err := t.clean(target)
	if err == nil {
		target, err = t.resolve(target)
	}
	if err != nil {
		return fmt.Errorf("is a link to what %w", err)
	}
	if t.omitted[target] {
		return nil
	}
	dir, err := t.enter(path.Dir(target), false)
	if err != nil {
		return fmt.Errorf("is a link to %s, which %w", shown(target), err)
	}
	st, err := dir.Lstat(path.Base(target))
	if err != nil {
		return fmt.Errorf("is a link to %s: %w", shown(target), plain(err))
	}
	if allowed := st.Mode().IsRegular() || t.o.Rootfs && st.Mode()&fs.ModeSymlink != 0; !allowed {
		// A second name of a link would be followed from another place than the one it was checked for.
		return fmt.Errorf("is a link to %s, which is %s", shown(target), kind(st.Mode()))
	}
	if name == target {
		return nil
	}
	_, _, err = t.place(name, func(*os.Root, string) error { return t.root.Link(target, name) })
	return err
}

// special is an entry that is neither file, folder nor link.
func (t *tree) special(name string, mode fs.FileMode) error {
	if t.o.Rootfs {
		t.omitted[name] = true
		return t.keep(name)
	}
	return fmt.Errorf("is %s (allowed: files, directories and links)", kind(mode))
}

func (t *tree) own(dir *os.Root, base string, a attributes) error {
	if !t.o.Rootfs || !t.asRoot {
		return nil
	}
	return plain(dir.Lchown(base, a.uid, a.gid))
}

// finish sets what could not be set while things were still being written.
func (t *tree) finish() error {
	slices.SortStableFunc(t.dirs, func(a, b dirMode) int { return strings.Count(b.name, "/") - strings.Count(a.name, "/") })
	for _, d := range t.dirs {
		above, base, err := t.parent(d.name)
		if err == nil {
			err = t.setDirAttributes(d)
		}
		if err == nil {
			err = above.Chmod(base, d.mode)
		}
		if isLayer := t.o.Rootfs && !t.o.Volume; err == nil && !isLayer {
			err = t.setTime(above, base, d.changed)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", shown(d.name), plain(err))
		}
	}
	return nil
}

// kind names what something is.
func kind(m fs.FileMode) string {
	switch {
	case m&fs.ModeSymlink != 0:
		return "a link"
	case m&fs.ModeDevice != 0:
		return "a device"
	case m&fs.ModeNamedPipe != 0:
		return "a fifo"
	case m&fs.ModeSocket != 0:
		return "a socket"
	case m.IsDir():
		return "a directory"
	case m.IsRegular():
		return "a file"
	}
	return "something else"
}

// plain leaves out of an error the call and the path that it was about.
func plain(err error) error {
	if p := (*fs.PathError)(nil); errors.As(err, &p) {
		return p.Err
	}
	if l := (*os.LinkError)(nil); errors.As(err, &l) {
		return l.Err
	}
	return err
}

// shown is a stranger's name in a message.
func shown(name string) string {
	if len(name) > 100 {
		name = name[:100] + "..."
	}
	return fmt.Sprintf("%q", name)
}
