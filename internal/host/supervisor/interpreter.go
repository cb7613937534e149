//go:build unix

package supervisor

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
)

// headSize is how much of a program is searched for the name of its interpreter, in bytes.
const headSize = 4096

// missingInterpreter explains an ENOENT from the exec of a file that exists, and begins with head.
func missingInterpreter(head []byte) error {
	if script, ok := bytes.CutPrefix(head, []byte("#!")); ok {
		name := strings.TrimLeft(string(script), " \t")
		if end := strings.IndexAny(name, " \t\n"); end >= 0 {
			name = name[:end]
		}
		if strings.HasSuffix(name, "\r") {
			return fmt.Errorf("its interpreter %.200q does not exist: the script has CRLF line endings (allowed: LF)", name)
		}
		return fmt.Errorf("its interpreter %.200q is missing, or lacks its dynamic loader", name)
	}
	if loader := elfLoader(head); loader != "" {
		return fmt.Errorf("its dynamic loader %.200q is missing: the program is probably built for another C library", loader)
	}
	return errors.New("its interpreter or dynamic loader is missing")
}

// elfLoader returns the PT_INTERP of a 64-bit ELF file, or "" if head does not hold one. Package
// debug/elf needs the whole file.
func elfLoader(head []byte) string {
	const (
		tableOffsetAt, entryCountAt = 32, 56 // in the file's header
		entrySize, segmentOffsetAt  = 56, 8  // of a program header
		interpreterType             = 3
	)
	from := func(offset uint64) []byte { return head[min(offset, uint64(len(head))):] }
	if !bytes.HasPrefix(head, []byte("\x7fELF\x02")) || len(head) < entryCountAt+2 {
		return ""
	}

	order := binary.NativeEndian
	table := from(order.Uint64(head[tableOffsetAt:]))
	for i := range min(int(order.Uint16(head[entryCountAt:])), len(table)/entrySize) {
		entry := table[i*entrySize:]
		if order.Uint32(entry) == interpreterType {
			name, _, _ := bytes.Cut(from(order.Uint64(entry[segmentOffsetAt:])), []byte{0})
			return string(name)
		}
	}
	return ""
}

// execProgram is syscall.Exec, whose error does not call a program missing if it exists.
func execProgram(path string, argv, environment []string) error {
	err := syscall.Exec(path, argv, environment)
	if !errors.Is(err, syscall.ENOENT) {
		return err
	}
	f, unreadable := os.Open(path)
	if unreadable != nil {
		return err
	}
	defer f.Close()
	head, _ := io.ReadAll(io.LimitReader(f, headSize))
	return missingInterpreter(head)
}
