package vm

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// pack writes the guest's files as the kernel takes them: an archive of cpio's format newc.
func pack(path, mods string, arguments, programs []string) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	defer f.Close()
	a := &archive{w: bufio.NewWriter(f), has: map[string]bool{"/": true}}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	if err := a.program("/init", self); err != nil {
		return err
	}
	for _, name := range programs {
		path, err := exec.LookPath(name)
		if err != nil {
			return err
		}
		if err := a.program("/bin/"+name, path); err != nil {
			return err
		}
	}
	modules, err := modulesFor(mods, programs)
	if err != nil {
		return err
	}
	for i, m := range modules { // the guest loads them in the order of their names
		a.add(fmt.Sprintf("/modules/%03d-%s", i, m.name), 0o100644, bytes.NewReader(m.code), int64(len(m.code)))
	}
	a.text("/arguments", strings.Join(arguments, "\n"))
	a.text("/etc/passwd", "root:x:0:0:root:/:/bin/sh\nnobody:x:65534:65534:nobody:/:/bin/sh\n")
	a.text("/etc/hosts", "127.0.0.1\tlocalhost\n")
	a.text("/etc/resolv.conf", "nameserver 192.0.2.1\n") // never reached: the guest has no network card
	a.text("/bin/ldd", "#!/bin/sh\nexec /lib64/ld-linux-x86-64.so.2 --list \"$1\"\n")
	a.add("TRAILER!!!", 0, nil, 0)
	if a.err == nil {
		a.err = a.w.Flush()
	}
	return a.err
}

// An archive is written from the front. After an error it does nothing more.
type archive struct {
	w   *bufio.Writer
	has map[string]bool
	err error
}

// program adds a program and what it needs to be loaded, once.
func (a *archive) program(as, path string) error {
	needs, err := libraries(path)
	if err != nil {
		return err
	}
	for _, l := range needs {
		if err := a.file(l, l); err != nil {
			return err
		}
	}
	return a.file(as, path)
}

func (a *archive) text(name, content string) {
	a.add(name, 0o100755, strings.NewReader(content), int64(len(content)))
}

func (a *archive) file(as, path string) error {
	if a.has[as] {
		return nil
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		return err
	}
	a.add(as, 0o100755, f, st.Size())
	return a.err
}

// add adds a file, or with no content a folder, after the folders that it is in.
func (a *archive) add(name string, mode uint32, content io.Reader, size int64) {
	if dir := filepath.Dir(name); mode != 0 && !a.has[dir] {
		a.add(dir, 0o040755, nil, 0)
	}
	if a.has[name] || a.err != nil {
		return
	}
	a.has[name] = true
	name = strings.TrimPrefix(name, "/")
	header := fmt.Sprintf("070701%08X%08X%08X%08X%08X%08X%08X%08X%08X%08X%08X%08X%08X%s\x00", len(a.has), mode, 0, 0, 1, 0, size, 0, 0, 0, 0, len(name)+1, 0, name)
	a.write(strings.NewReader(header), int64(len(header)))
	if content != nil {
		a.write(content, size)
	}
}

func (a *archive) write(r io.Reader, size int64) {
	if a.err == nil {
		_, a.err = io.CopyN(a.w, r, size)
	}
	if a.err == nil {
		_, a.err = a.w.Write(make([]byte, -size&3))
	}
}
