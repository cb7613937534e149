//go:build unix

package supervisor

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
)

// claimFile is the prefix of the files that make a container start at most once. Each attempt to
// start it is numbered, and its claim can be created only once.
const claimFile = "claim."

// The kinds of claims.
const (
	claimVoid = "void" // made by a slave: this attempt starts nothing
	claimRun  = "run"  // made by the supervisor that starts the container
)

func claimPath(dir string, attempt int) string {
	return filepath.Join(dir, claimFile+strconv.Itoa(attempt))
}

// claim takes an attempt for good, or returns false if it is taken. A claim is a symbolic link to
// its kind, so that it appears atomically. A claimRun is a hard link to the run file where possible,
// which is cheaper.
func claim(dir string, attempt int, kind string) (bool, error) {
	path := claimPath(dir, attempt)
	err := errors.ErrUnsupported
	if kind == claimRun {
		err = os.Link(runPath(dir), path)
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		err = os.Symlink(kind, path)
	}
	if errors.Is(err, fs.ErrExist) {
		return false, nil
	}
	return err == nil, err
}

// readClaim returns the kind of an existing claim.
func readClaim(dir string, attempt int) (string, error) {
	path := claimPath(dir, attempt)
	st, err := os.Lstat(path)
	if err != nil || st.Mode().IsRegular() {
		return claimRun, err
	}
	return os.Readlink(path)
}

// fenceAttempts keeps every earlier assignment from starting the container. It reports whether one
// has started it already, and otherwise returns the next free attempt.
func fenceAttempts(dir string) (ran bool, attempt int, err error) {
	for attempt = 1; ; attempt++ {
		mine, err := claim(dir, attempt, claimVoid)
		if err != nil {
			return false, 0, err
		}
		if mine {
			return false, attempt + 1, nil
		}
		kind, err := readClaim(dir, attempt)
		if err != nil {
			return false, 0, err
		}
		if kind != claimVoid {
			return true, attempt, nil
		}
	}
}
