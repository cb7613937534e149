//go:build !linux

package server

import (
	"errors"

	"github.com/meros-project/meros/isolation"
)

func findDevices(string) ([]isolation.Device, error) { return nil, errors.New("needs Linux") }

func raiseLockedMemory(uint64) error { return nil }
