package recording

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// flushEvery is how long an event may wait for others to be written with it.
const flushEvery = time.Second

// write is the goroutine that writes what is queued.
func (r *Recorder) write() {
	defer close(r.done)
	d := &disk{cfg: r.cfg}
	defer d.close()
	ticker := time.NewTicker(flushEvery)
	defer ticker.Stop()
	for stopping := false; !stopping; {
		flush := false
		select {
		case <-r.spool.wake:
		case <-ticker.C:
			flush = true
		case <-r.stop:
			stopping = true
		}
		for _, p := range r.spool.take(flush) {
			err := d.put(p)
			if err != nil {
				d.close()
			}
			r.spool.written(p, err)
		}
	}
	if err := r.spool.memory.close(); err != nil {
		r.cfg.Logger.Warn("failed to release a recording's buffer", "err", err)
	}
}

// disk is the file at hand.
type disk struct {
	cfg  Config
	file file
}

// put writes one piece. Without a file, because one could not be written, pieces go nowhere until the next one begins.
func (d *disk) put(p piece) error {
	switch {
	case p.header != nil:
		d.close()
		return d.begin(p.header, p.parts)
	case d.file == nil:
		return nil
	case p.block != nil:
		return d.write(p.block)
	}
	defer d.close()
	return d.write(appendBlock(nil, append([]byte{blockEnd}, p.end...)))
}

// begin opens the next file. Old ones make room for it once its checkpoint is written, and not before: a disk that refuses it would otherwise cost
// a good recording with each try. What could not be begun is of no use and goes.
func (d *disk) begin(h *Header, parts [][]byte) error {
	files, err := Files(d.cfg.Dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	path := filepath.Join(d.cfg.Dir, name(h, files))
	head, err := beginning(h)
	if err != nil {
		return err
	}
	f, err := d.cfg.open(path)
	if err == nil {
		d.file = f
		err = d.write(head)
	}
	for ; len(parts) > 0 && err == nil; parts = parts[1:] {
		err = d.write(frame(parts[0]))
	}
	if err != nil {
		d.close()
		if gone := os.Remove(path); gone != nil && !errors.Is(gone, os.ErrNotExist) {
			d.cfg.Logger.Warn("failed to remove an incomplete recording", "err", gone)
		}
		return err
	}
	d.prune()
	return nil
}

// write writes blocks as whole sectors.
func (d *disk) write(b []byte) error {
	if b = pad(b); !isAligned(b) { // a header, an end, or a checkpoint's last part that had no room for its padding
		b = append(aligned(len(b)), b...)
	}
	_, err := d.file.Write(b)
	return err
}

func (d *disk) close() {
	if d.file != nil {
		if err := d.file.Close(); err != nil {
			d.cfg.Logger.Warn("failed to close a recording", "err", err)
		}
	}
	d.file = nil
}

const (
	suffix = ".rec"
	stamp  = "20060102T150405.000000000Z"
)

// name orders files by age: it begins with the time of the checkpoint. Where the date has gone back since the last of files was named, it is a
// moment after that one's; Header.At says what the clock said.
func name(h *Header, files []string) string {
	at := h.At.UTC()
	if len(files) > 0 {
		if last, ok := stamped(filepath.Base(files[len(files)-1])); ok && !at.After(last) {
			at = last.Add(time.Nanosecond)
		}
	}
	return fmt.Sprintf("%s-reign-%d-%06d%s", at.Format(stamp), h.Reign, h.File, suffix)
}

// stamped is the time in the name of a recording; false for what is none.
func stamped(name string) (time.Time, bool) {
	at, rest, _ := strings.Cut(name, "-reign-")
	t, err := time.Parse(stamp, at)
	return t, err == nil && strings.HasSuffix(rest, suffix)
}

// Files lists the recordings in a folder, oldest first.
func Files(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var out []string
	for _, e := range entries {
		if _, is := stamped(e.Name()); is {
			out = append(out, filepath.Join(dir, e.Name()))
		}
	}
	return out, nil
}

// prune removes the oldest files beyond the bound. One that cannot be removed is tried again with the next file.
func (d *disk) prune() {
	files, err := Files(d.cfg.Dir)
	for len(files) > d.cfg.MaxFiles && err == nil {
		err = os.Remove(files[0])
		files = files[1:]
	}
	if err != nil {
		d.cfg.Logger.Warn("failed to remove old recordings", "err", err)
	}
}
