package server

import (
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/internal/base/logfile"
)

// A historyFile gets a line of JSON for each run of Chronos that has ended.
type historyFile struct {
	mu        sync.Mutex
	writeLine func([]byte) error
	close     func() error
}

// openHistoryFile opens a file that is rotated, or a pipe or a device such as /dev/stdout.
func openHistoryFile(path string) (*historyFile, error) {
	if info, err := os.Stat(path); err == nil && info.Mode()&(fs.ModeNamedPipe|fs.ModeCharDevice) != 0 {
		stream, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return nil, err
		}
		return &historyFile{close: stream.Close, writeLine: func(line []byte) error {
			_, err := stream.Write(append(line, '\n'))
			return err
		}}, nil
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, err
	}
	file, err := logfile.Open(path, 100<<20, 10)
	if err != nil {
		return nil, err
	}
	return &historyFile{writeLine: file.WriteLine, close: file.Close}, nil
}

func (h *historyFile) append(job string, r chronos.Row) error {
	line, err := json.Marshal(struct {
		Job string `json:"job"`
		chronos.Row
	}{job, r})
	if err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.writeLine(line)
}
