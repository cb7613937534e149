package osfile

import (
	"cmp"
	"os"
	"path/filepath"
)

// A Flush says what a replaced file holds after a power cut.
type Flush int

const (
	FlushAll     Flush = iota // the new content
	FlushContent              // the old content or the new
	FlushNothing              // anything
)

// ReplaceOptions are the options of Replace. The zero value is durable, and for one writer at a time.
type ReplaceOptions struct {
	// Temp is the path of the temporary file, on the same file system. Defaults to the file's own
	// path with ".tmp" appended.
	Temp string
	// Unique appends a random number to Temp, so that several writers can work at once.
	Unique bool
	Flush  Flush
}

// Replace atomically creates or replaces the file at path, with mode 0600. write fills a temporary
// file, which is removed after a failure. If only the flush of the directory fails, path already has
// the new content.
func Replace(path string, o ReplaceOptions, write func(*os.File) error) error {
	f, err := o.createTemp(path)
	if err != nil {
		return err
	}
	err = write(f)
	if err == nil && o.Flush != FlushNothing {
		err = f.Sync()
	}
	if err = cmp.Or(err, f.Close()); err == nil {
		err = Rename(f.Name(), path)
	}
	if err != nil {
		_ = os.Remove(f.Name()) // err is the more useful error
		return err
	}
	if o.Flush != FlushAll {
		return nil
	}
	return SyncDir(filepath.Dir(path))
}

// Content returns a function for Replace that writes data.
func Content(data []byte) func(*os.File) error {
	return func(f *os.File) error {
		_, err := f.Write(data)
		return err
	}
}

func (o ReplaceOptions) createTemp(path string) (*os.File, error) {
	temp := cmp.Or(o.Temp, path+".tmp")
	if o.Unique {
		return os.CreateTemp(filepath.Dir(temp), filepath.Base(temp)+"*")
	}
	return os.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
}
