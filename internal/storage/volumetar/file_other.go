//go:build !linux

package volumetar

import (
	"errors"
	"io/fs"
	"os"
)

// KeepsAttributes is true where this package reads and sets extended attributes.
const KeepsAttributes = false

func listAttributes(*os.File) ([]string, error) { return nil, nil }

func getAttribute(*os.File, string) (string, bool, error) { return "", false, nil }

func setAttribute(*os.File, string, string) error { return errors.ErrUnsupported }

func nextData(_ *os.File, from, size int64) extent { return extent{from, size} }

// UsedBytes returns the size of a regular file.
func UsedBytes(info fs.FileInfo) int64 { return info.Size() }
