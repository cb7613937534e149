package ca

import (
	"path/filepath"

	"github.com/meros-project/meros/internal/base/osfile"
)

// TightenModes takes back the access to the keys that a volume's fsGroup gives to a group.
func TightenModes(dir string) {
	osfile.Tighten(dir, 0o700)
	for _, name := range []string{IdentityFile, previousFile, stateFile} {
		osfile.Tighten(filepath.Join(dir, name), 0o600)
	}
}
