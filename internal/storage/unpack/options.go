package unpack

import (
	"archive/tar"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"

	"github.com/meros-project/meros/internal/storage/volumetar"
)

// Options say what an archive may hold and what becomes of it. The zero value is safe for a folder that its user works in.
type Options struct {
	// MaxBytes bounds the bytes that are written. Defaults to 8 GiB.
	MaxBytes int64
	// MaxEntries bounds the entries, those that are left out included, and the folders that are made, also for entries that lie in them. Defaults
	// to 200,000.
	MaxEntries int
	// MaxRatio bounds how many times larger than the archive its content is, once that has FreeBytes. Defaults to 200.
	// The archive's size is that of its *os.File, or what its reader's method Size() int64 returns.
	// Of any other reader, only the bytes read so far count.
	MaxRatio int64

	// AbsoluteLinks allows symbolic links with an absolute target, such as a Python venv's to its
	// interpreter. Unpacking never follows them; the caller must see to it that nothing else does.
	AbsoluteLinks bool
	// Rootfs says that the folder becomes the root folder of a container: links may point anywhere, because they are followed only there;
	// devices, fifos and sockets are left out instead of refused, because a container gets its own; owners are kept where this process is
	// root, sticky bits always.
	Rootfs bool
	// FollowLinks, with Rootfs, puts an entry below a symbolic link where a process would find it that
	// has the directory as its root. A directory's entry replaces a link or a file of its name.
	FollowLinks bool
	// Setuid keeps setuid and setgid bits of a Rootfs.
	Setuid bool
	// Volume, with Rootfs, says that the archive is a backup: directories keep their setgid bit and
	// their time, and a tar archive without its end marker is refused as cut off. Sparse files
	// keep their holes, which count neither for MaxBytes nor for Reserve, up to 2 TiB in all. On Linux, its
	// ACLs and its extended attributes of the user namespace are restored.
	Volume bool
	// OmittedAttribute, if not nil, is called for every other extended attribute of a Volume.
	OmittedAttribute func(entry, attribute string)
	// Owner, if not nil, chooses the owner of a tar entry of a Rootfs.
	Owner func(h *tar.Header) (uid, gid int)
	// Reserved are names at the top that an archive may not hold.
	Reserved []string
	// Entry, if not nil, is asked about each entry by its clean name; false leaves it out.
	Entry func(name string) (keep bool, err error)
	// Reserve, if not nil, is called before n bytes of a file are written. Its error ends the unpacking.
	Reserve func(n int64) error
	// Sum, if not nil, is written every byte of a tar archive before compression, to its end and not only
	// to that of its last entry. Its error ends the unpacking.
	Sum io.Writer
}

// FreeBytes may be unpacked from an archive of any size: below that, no ratio is looked at.
const FreeBytes = 64 << 20

func (o Options) withDefaults() Options {
	o.MaxBytes = cmp.Or(o.MaxBytes, 8<<30)
	o.MaxEntries = cmp.Or(o.MaxEntries, 200_000)
	o.MaxRatio = cmp.Or(o.MaxRatio, 200)
	return o
}

// A meter counts what goes in and comes out.
type meter struct {
	ctx     context.Context
	o       Options
	size    int64 // of the whole archive; zero if unknown
	packed  int64 // read so far
	out     int64 // written so far
	entries int
	folders int // made so far
}

func newMeter(ctx context.Context, o Options, archive io.Reader) *meter {
	m := &meter{ctx: ctx, o: o}
	switch r := archive.(type) {
	case *os.File:
		if st, err := r.Stat(); err == nil { // otherwise the reads fail too
			m.size = st.Size()
		}
	case interface{ Size() int64 }:
		m.size = r.Size()
	}
	return m
}

// checkRatio compares n unpacked bytes with the whole archive, whose beginning may be compressed far
// better than the rest.
func (m *meter) checkRatio(n int64) error {
	if n > FreeBytes && n/m.o.MaxRatio > max(m.size, m.packed) {
		return fmt.Errorf("unpacks to more than %d times its size, the most that is allowed", m.o.MaxRatio)
	}
	return nil
}

func (m *meter) entry() error {
	if m.entries++; m.entries > m.o.MaxEntries {
		return fmt.Errorf("more than %d entries, the most that is allowed", m.o.MaxEntries)
	}
	return m.ctx.Err()
}

func (m *meter) folder() error {
	if m.folders++; m.folders > m.o.MaxEntries {
		return fmt.Errorf("more than %d directories, the most that is allowed", m.o.MaxEntries)
	}
	return nil
}

func (m *meter) wrote(n int) error {
	m.out += int64(n)
	switch {
	case m.out > m.o.MaxBytes && m.o.Volume:
		return volumetar.TooLarge(m.o.MaxBytes)
	case m.out > m.o.MaxBytes:
		return TooLargeError(m.o.MaxBytes)
	}
	if err := m.checkRatio(m.out); err != nil {
		return err
	}
	if m.o.Reserve != nil {
		if err := m.o.Reserve(int64(n)); err != nil {
			return err
		}
	}
	return m.ctx.Err()
}

// A packed reader counts the bytes of the archive itself.
type packed struct {
	r io.Reader
	m *meter
}

func (p packed) Read(b []byte) (int, error) {
	n, err := p.r.Read(b)
	p.m.packed += int64(n)
	if err == nil {
		err = p.m.ctx.Err()
	}
	return n, err
}

// An unpacked writer bounds what is written.
type unpacked struct {
	w io.Writer
	m *meter
}

func (u unpacked) Write(b []byte) (int, error) {
	if err := u.m.wrote(len(b)); err != nil {
		return 0, err
	}
	return u.w.Write(b)
}

// A TooLargeError is the MaxBytes that an archive has exceeded.
type TooLargeError int64

func (e TooLargeError) Error() string {
	return fmt.Sprintf("more than %d bytes when unpacked, the most that is allowed", int64(e))
}
