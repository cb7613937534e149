//go:build unix && !linux

package supervisor

import (
	"errors"
	"os"

	"github.com/meros-project/meros/offer"
)

func openTerminal(offer.TerminalSize) (master, slave *os.File, err error) {
	return nil, nil, errors.New("terminals for tasks need Linux")
}

func resizeTerminal(*os.File, offer.TerminalSize) error { return nil }
