package task

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"regexp"
	"runtime"
	"sync"

	"github.com/meros-project/meros/framework/internal/inlinecall"
	"github.com/meros-project/meros/internal/base/envelope"
)

// program returns the digest of the program that runs the attempt.
func (a *attempt) program() string {
	if simulated := inlinecall.Program(a); simulated != "" {
		return simulated
	}
	return ownProgram()
}

var ownProgram = sync.OnceValue(func() string {
	path := "/proc/self/exe" // a deploy may have replaced the file
	if runtime.GOOS != "linux" {
		path, _ = os.Executable() // an empty path fails below
	}
	digest, err := digestProgram(path)
	if err != nil {
		return envelope.MixedPrograms
	}
	return digest
})

// digestProgram runs in each process of a workflow, so it reads only the start of a file if that has
// Go's build ID, which is a hash of the rest.
func digestProgram(path string) (string, error) {
	const headBytes = 32 << 10
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return "", err
	}
	h := sha256.New()
	fmt.Fprintln(h, info.Size())
	head, err := io.ReadAll(io.TeeReader(io.LimitReader(file, headBytes), h))
	buildID := regexp.MustCompile(`/[\w-]{20}/[\w-]{20}/[\w-]{20}`)
	if err == nil && !buildID.Match(head) {
		_, err = io.Copy(h, file)
	}
	return hex.EncodeToString(h.Sum(nil)[:6]), err
}
