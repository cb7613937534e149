package work

import (
	"context"
	"fmt"
	"io"
	"math"
	"net/url"
	"os"

	"github.com/meros-project/meros/internal/storage/volumetar"
	"github.com/meros-project/meros/master/client"
)

// A backup is the tar archive of a restore.
type backup struct {
	io.Reader
	summary *volumetar.Summary // nil for a pipe, which can be read only once
	size    *int64             // likewise
}

// openBackup checks an archive for v before any instance is stopped: all of a regular file, and the
// start of anything else.
func (inv *volumeList) openBackup(in io.Reader, v *volume) (b backup, err error) {
	ctx := inv.cmd.Context()
	if second := rereadable(in); second != nil {
		archive, err := openArchive(ctx, second)
		if err != nil {
			return b, err
		}
		counted := inv.progress(archive, "checking", nil)
		summary, err := volumetar.Check(ctx, counted, v.sizeInBytes())
		if err != nil {
			return b, err
		}
		b.summary = &summary
		b.size = new(counted.done.Load())
	}
	b.Reader, err = openArchive(ctx, in)
	return b, err
}

func (v *volume) sizeInBytes() int64 { return int64(v.Size.Float() * (1 << 20)) }

// rereadable returns an independent reader of the rest of a regular file, and otherwise nil.
func rereadable(in io.Reader) io.Reader {
	f, isFile := in.(*os.File)
	if !isFile {
		return nil
	}
	if st, err := f.Stat(); err != nil || !st.Mode().IsRegular() {
		return nil
	}
	offset, err := f.Seek(0, io.SeekCurrent)
	if err != nil {
		return nil
	}
	return io.NewSectionReader(f, offset, math.MaxInt64-offset)
}

// openArchive returns when ctx ends, even though a read of standard input may never return.
func openArchive(ctx context.Context, in io.Reader) (io.Reader, error) {
	opened := make(chan error, 1)
	var archive io.Reader
	go func() {
		plain, err := volumetar.Decompress(in)
		if err == nil {
			archive, err = volumetar.CheckStart(plain)
		}
		opened <- err
	}()
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case err := <-opened:
		if err != nil {
			return nil, fmt.Errorf("%w (allowed: a tar archive, plain or gzipped)", err)
		}
		return archive, nil
	}
}

// keepsAttributes asks a slave whether it saves and restores extended attributes.
func (inv *volumeList) keepsAttributes(s client.Slave) (bool, error) {
	answer, err := inv.askSlave(inv.cmd.Context(), s, url.Values{"id": {noVolume}})
	return answer.KeepsAttributes, err
}

// checkAttributes refuses a slave that would silently drop extended attributes.
func (inv *volumeList) checkAttributes(s client.Slave) error {
	if accepted, _ := inv.cmd.Flags().GetBool("allow-attribute-loss"); accepted {
		return nil
	}
	if keeps, err := inv.keepsAttributes(s); err != nil || keeps {
		return err
	}
	return fmt.Errorf("%s; upgrade it, or add --allow-attribute-loss", dropsAttributes(s))
}

func dropsAttributes(s client.Slave) string {
	return fmt.Sprintf("slave %s drops extended attributes, because it needs an upgrade or is not on Linux", s.Hostname)
}

// checkRestore refuses a slave that would not restore a backup whole.
func (inv *volumeList) checkRestore(s client.Slave, v *volume, b backup) error {
	if b.summary != nil && b.summary.Data+b.summary.Holes > v.sizeInBytes() {
		if keeps, err := inv.keepsAttributes(s); err == nil && !keeps {
			return fmt.Errorf("the archive's sparse files need a slave on Linux of a release after 4, which %s is not", s.Hostname)
		}
	}
	if b.summary != nil && !b.summary.HasAttributes {
		return nil
	}
	return inv.checkAttributes(s)
}
