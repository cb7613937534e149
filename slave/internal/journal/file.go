package journal

import (
	"os"

	"github.com/meros-project/meros/internal/base/osfile"
)

// padding is how many zeros are written ahead of the blocks. Most writes then leave the file's length
// alone, and their flushes need no commit of the file system's own journal.
const padding = 64 << 10

// maxPaddedBlock is the largest block that gets padding. Larger ones would use it up at once.
const maxPaddedBlock = padding / 4

var zeros [padding]byte

type journalFile interface {
	WriteAt(b []byte, offset int64) (int, error)
	Fd() uintptr
	Truncate(size int64) error
	Sync() error
	Close() error
}

// A dataFile flushes only what is needed to read its data back.
type dataFile struct{ *os.File }

func (f dataFile) Sync() error { return osfile.SyncData(f.File) }

func openDataFile(path string, flag int) (journalFile, error) {
	f, err := os.OpenFile(path, os.O_WRONLY|flag, 0o600)
	return dataFile{f}, err
}

// pad writes zeros after a block that ends beyond the present ones. A failure only costs speed.
func (j *Journal) pad(blockEnd int64) {
	if blockEnd > j.padded {
		n, _ := j.file.WriteAt(zeros[:], blockEnd)
		j.padded = blockEnd + int64(n)
	}
}

// trimPadding removes the zeros, so that a stopped slave's journal ends with its last record.
func (j *Journal) trimPadding() {
	if j.padded > j.size && j.file.Truncate(j.size) == nil {
		j.reserved = 0 // truncating has freed the preallocated blocks too
		j.reserve(j.size)
	}
}
