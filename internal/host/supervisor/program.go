package supervisor

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
)

// Functions returns the names that Main was called with, sorted.
func Functions() (names []string) {
	for name := range registered.Range {
		names = append(names, name.(string))
	}
	slices.Sort(names)
	return names
}

// Build returns a short digest of the program that runs function tasks, which is this process's.
func Build() (string, error) { return build() }

var build = sync.OnceValues(func() (string, error) {
	path, err := self()
	if err != nil {
		return "", fmt.Errorf("find the program: %w", err)
	}
	program, err := os.Open(path)
	if err != nil {
		return "", fmt.Errorf("read the program: %w", err)
	}
	defer program.Close()
	digest := sha256.New()
	if _, err := io.Copy(digest, program); err != nil {
		return "", fmt.Errorf("read the program: %w", err)
	}
	return hex.EncodeToString(digest.Sum(nil)[:6]), nil
})
