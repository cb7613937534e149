package unpack

import (
	"archive/tar"
	"io"
	"os"

	"github.com/meros-project/meros/internal/storage/volumetar"
)

// extendedAttributes returns those of a volume's entry that are restored. They count as its content.
func (t *tree) extendedAttributes(h *tar.Header) (volumetar.Attributes, error) {
	if !t.o.Volume || !volumetar.KeepsAttributes {
		return nil, nil
	}
	kept := volumetar.AttributesOf(h, t.o.OmittedAttribute)
	return kept, t.wrote(kept.Size())
}

// fill writes the content of a new file.
func (t *tree) fill(f *os.File, a attributes, content io.Reader) error {
	if !a.sparse {
		_, err := io.CopyBuffer(unpacked{onlyWriter{f}, t.meter}, onlyReader{content}, t.buf)
		return err
	}
	err := t.holes.Copy(t.ctx, content, a.size, func(data []byte, offset int64) error {
		if err := t.wrote(len(data)); err != nil {
			return err
		}
		_, err := f.WriteAt(data, offset)
		return err
	})
	if err != nil {
		return err
	}
	return f.Truncate(a.size)
}

// setDirAttributes must follow the directory's entries, which would inherit its default ACL.
func (t *tree) setDirAttributes(d dirMode) error {
	if len(d.extended) == 0 {
		return nil
	}
	f, err := t.root.Open(d.name)
	if err != nil {
		return err
	}
	defer f.Close()
	return d.extended.Set(f)
}
