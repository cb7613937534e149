package volumes

import (
	"archive/tar"
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path"
	"strconv"
	"strings"
	"syscall"

	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/storage/volumetar"
	"github.com/meros-project/meros/slave/internal/reply"
)

const (
	maxVolumeDepth = 126      // of directories; package unpack takes no more
	maxVolumeName  = 4094     // likewise
	maxLinkedNames = 32 << 20 // bytes of names that a save remembers; further hard links become copies
)

// walkVolume visits a volume's directory and all that is in it, parents first, without following
// links. An entry is info.Name() in parent. Entries that vanish meanwhile are skipped.
func walkVolume(ctx context.Context, dir string, visit func(parent *os.Root, name string, info fs.FileInfo) error) error {
	var walk func(root *os.Root, name string) error
	walk = func(root *os.Root, name string) error {
		defer root.Close()
		f, err := root.Open(".")
		if err != nil {
			return fmt.Errorf("%.200q: %w", name, err)
		}
		defer f.Close()
		for {
			names, err := f.Readdirnames(256)
			if errors.Is(err, io.EOF) || errors.Is(err, fs.ErrNotExist) {
				return ctx.Err()
			} else if err = errors.Join(err, ctx.Err()); err != nil {
				return err
			}
			for _, base := range names {
				whole := path.Join(name, base)
				if strings.Count(whole, "/") > maxVolumeDepth || len(whole) > maxVolumeName {
					return fmt.Errorf("%.200q: is nested too deeply (allowed: %d directories, %d bytes)", whole, maxVolumeDepth, maxVolumeName)
				}
				var below *os.Root
				info, err := root.Lstat(base)
				if err == nil {
					err = visit(root, whole, info)
				}
				if err == nil && info.IsDir() {
					below, err = root.OpenRoot(base + "/.") // with the dot, a fifo in its place is not opened
				}
				if err != nil && !errors.Is(err, fs.ErrNotExist) {
					return fmt.Errorf("%.200q: %w", whole, err)
				}
				if below != nil {
					if err := walk(below, whole); err != nil {
						return err
					}
				}
			}
		}
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	info, err := root.Lstat(".")
	if err == nil {
		err = visit(root, ".", info)
	}
	if err != nil {
		return errors.Join(err, root.Close())
	}
	return walk(root, ".")
}

// A volumeArchive writes a volume's entries as tar.
type volumeArchive struct {
	w       *volumetar.Writer
	linked  map[[2]uint64]string // the first name of each file that has several, by device and inode
	names   int                  // bytes in linked
	entries int
	bytes   int64
	holes   int64
	omitted volumetar.Omitted
}

func (a *volumeArchive) add(parent *os.Root, name string, info fs.FileInfo) (err error) {
	var target string
	var f *os.File
	switch mode := info.Mode(); {
	case mode.IsDir():
		name += "/"
		if f, err = parent.Open(info.Name() + "/."); err != nil {
			return err
		}
		defer f.Close()
	case mode&fs.ModeSymlink != 0:
		if target, err = parent.Readlink(info.Name()); err != nil {
			return err
		}
	case mode.IsRegular():
		if f, err = parent.OpenFile(info.Name(), os.O_RDONLY|syscall.O_NONBLOCK, 0); err != nil {
			return err
		}
		defer f.Close()
		// A running task may have put something else there.
		if info, err = f.Stat(); err != nil || !info.Mode().IsRegular() {
			return err
		}
	default:
		return nil // sockets, fifos and devices hold no data
	}
	h, err := tar.FileInfoHeader(info, target)
	if err != nil {
		return err
	}
	h.Name, h.ModTime = name, h.ModTime.Truncate(1e9) // or it may be rounded into the future
	if inode, ok := osfile.InodeOf(info); ok && info.Mode().IsRegular() && inode.Links > 1 {
		key := [2]uint64{inode.Device, inode.Number}
		if first := a.linked[key]; first != "" {
			h.Typeflag, h.Linkname, h.Size = tar.TypeLink, first, 0
		} else if a.names < maxLinkedNames {
			a.linked[key], a.names = name, a.names+len(name)+64
		}
	}
	if f != nil && h.Typeflag != tar.TypeLink {
		if err := volumetar.AddAttributes(h, f, a.omitted.Add); err != nil {
			return err
		}
	}
	size := h.Size
	data, err := a.w.Add(h, f)
	a.entries++
	a.bytes += data
	a.holes += size - data
	return err
}

// saveVolume sends a volume as tar. After a failure the archive lacks its end marker, and the trailer
// Meros-Error says why. With the parameter "idle" it is a failure if a task has the volume at any time.
func (s *Set) saveVolume(w http.ResponseWriter, r *http.Request, c *volumeCopy) error {
	dir, err := os.Open(c.dir) // while it is open, no other directory gets its inode
	if err != nil {
		return reply.Error(http.StatusNotFound, "the volume's directory is missing on this slave")
	}
	defer dir.Close()
	before, err := dir.Stat()
	if err != nil {
		return err
	}
	h := w.Header()
	h.Set("Content-Type", "application/x-tar")
	h.Set("Trailer", "Meros-Error, Meros-Warning")
	if r.Method == http.MethodHead {
		return nil
	}
	out := bufio.NewWriterSize(patientConn{w, r}, 64<<10)
	a := &volumeArchive{w: volumetar.NewWriter(out), linked: map[[2]uint64]string{}}
	err = walkVolume(r.Context(), c.dir, a.add)
	var warnings []string
	if now, gone := os.Stat(c.dir); err == nil && (gone != nil || !os.SameFile(before, now)) {
		err = errors.New("the volume was deleted or restored meanwhile")
	} else if used := c.user != "" || c.launched.Load(); used && r.URL.Query().Has("idle") {
		err = errors.New("a task has started on the volume meanwhile")
	} else if used {
		warnings = append(warnings, "the volume was in use, so its files may not fit together")
	}
	if a.bytes > c.size || a.entries > volumetar.MaxEntries(c.size) {
		warnings = append(warnings, fmt.Sprintf("restoring it needs a larger volume, of %d MiB", max(a.bytes, int64(a.entries)<<10)>>20+1))
	}
	if a.holes > volumetar.MaxHoles {
		warnings = append(warnings, fmt.Sprintf("its files have more than the %d TiB of holes that a restore takes", volumetar.MaxHoles>>40))
	}
	if omitted := a.omitted.Warning(); omitted != "" {
		warnings = append(warnings, omitted)
	}
	if err == nil {
		err = a.w.Close()
	}
	_ = out.Flush() // the client notices a failure
	if err != nil {
		h.Set("Meros-Error", strconv.QuoteToASCII(fmt.Sprintf("%.400v", err)))
	} else if len(warnings) > 0 {
		h.Set("Meros-Warning", strings.Join(warnings, "; "))
	}
	return nil
}
