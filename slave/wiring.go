package slave

import (
	"path/filepath"

	"github.com/meros-project/meros/slave/internal/sandboxfiles"
)

// The packages below internal know neither Slave nor Config. This file gives each what it needs.

func (s *Slave) newFileReader() *sandboxfiles.Reader {
	return &sandboxfiles.Reader{Dir: func() string {
		id, dir := s.ID(), s.serving.Load()
		if dir == nil || id == "" {
			return ""
		}
		return filepath.Join(*dir, "slaves", string(id))
	}}
}
