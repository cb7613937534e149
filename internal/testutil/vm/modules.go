package vm

import (
	"bytes"
	"debug/elf"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// moduleNames are the kernel modules that a guest gets along with a program. It has no modprobe,
// so it loads them all when it boots.
var moduleNames = map[string][]string{
	"sh":        {"overlay"},
	"mke2fs":    {"loop", "quota_v2"},
	"mkfs.ext4": {"loop"},
	"mkfs.xfs":  {"loop", "xfs"},
	"nft":       {"bridge", "veth", "nft_chain_nat", "nft_nat", "nft_masq", "nft_ct", "nft_fib_ipv4", "nft_reject_ipv4"},
}

type module struct {
	name string
	code []byte
}

// modulesFor returns the modules below dir that the programs need, each after its dependencies.
func modulesFor(dir string, programs []string) ([]module, error) {
	files := map[string]string{} // of the modules that are not in the result yet
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if name, _, ok := strings.Cut(d.Name(), ".ko"); ok {
			files[name] = path
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	var all []module
	var add func(names []string) error
	add = func(names []string) error {
		for _, name := range names {
			path, ok := files[name]
			if !ok { // added already, or built into the kernel
				continue
			}
			delete(files, name)
			code, depends, err := readModule(path)
			if err != nil {
				return fmt.Errorf("module %s: %w", path, err)
			}
			if err := add(depends); err != nil {
				return err
			}
			all = append(all, module{name, code})
		}
		return nil
	}
	for _, program := range programs {
		if err := add(moduleNames[program]); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// readModule returns a module's code and the names of the modules that it depends on.
func readModule(path string) (code []byte, depends []string, err error) {
	if strings.HasSuffix(path, ".xz") {
		code, err = exec.Command("xz", "-dc", path).Output()
	} else {
		code, err = os.ReadFile(path)
	}
	if err != nil {
		return nil, nil, err
	}
	f, err := elf.NewFile(bytes.NewReader(code))
	if err != nil {
		return nil, nil, err
	}
	section := f.Section(".modinfo")
	if section == nil {
		return code, nil, nil
	}
	info, err := section.Data()
	for field := range strings.SplitSeq(string(info), "\x00") {
		if list, ok := strings.CutPrefix(field, "depends="); ok {
			depends = strings.Split(list, ",")
		}
	}
	return code, depends, err
}
