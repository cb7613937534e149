package workdir

import (
	"crypto/sha256"
	"encoding/hex"
	"os"
	"path/filepath"
	"strings"

	"github.com/meros-project/meros/internal/base/proctree"
)

// hostPIDNamespace is the kernel's fixed name for the initial PID namespace.
const hostPIDNamespace = "pid:[4026531836]"

// PathName returns a hash of the work directory's path. It names the slave's bridge and packet
// rules, which belong to a network namespace. It once named the cgroups too.
func PathName(dir string) string { return shortHash(ResolveLinks(dir)) }

// InstanceName returns the name that distinguishes this slave's cgroups and runtime files from those
// of other slaves on the host. Slaves in different containers may have the same path, so there it
// also depends on what is mounted at the path. It is not random, so that a slave whose directory was
// emptied still finds and kills its old tasks.
func InstanceName(dir string) string {
	dir = ResolveLinks(dir)
	if name, ok := pinnedName(dir, proctree.BootID()); ok {
		return name
	}
	own, _ := os.ReadFile("/proc/self/mountinfo")
	return nameByMounts(dir, string(own), hostMounts(string(own)))
}

// nameByMounts computes the InstanceName from this process's mount table and the host's.
func nameByMounts(dir, own, host string) string {
	location, mountPoint := storageLocation(own, dir)
	onHost, _ := storageLocation(host, dir)
	if location == "" || location == onHost {
		return shortHash(dir)
	}
	// A stopped container's device number goes to the next one, while its name stays pinned.
	volume, err := os.Open(mountPoint)
	if err != nil {
		return shortHash(location)
	}
	defer volume.Close()
	if info, err := volume.Stat(); err == nil {
		location += " " + FileIdentity(volume, info)
	}
	return shortHash(location)
}

// instanceFile has one line: the boot's ID, the PathName and the InstanceName. It means nothing
// after a reboot, so it is not synced.
func instanceFile(dir string) string { return filepath.Join(dir, "meta", "instance") }

// PinInstanceName keeps the name for as long as tasks can live, even if the mounts change. If the
// write fails, as on a full disk, the next run computes the name again.
func PinInstanceName(dir string) {
	if _, ok := pinnedName(dir, proctree.BootID()); !ok {
		line := proctree.BootID() + " " + PathName(dir) + " " + InstanceName(dir) + "\n"
		_ = os.WriteFile(instanceFile(dir), []byte(line), 0o600)
	}
}

// pinnedName ignores a file of another boot, or one that was copied from another path.
func pinnedName(dir, boot string) (name string, ok bool) {
	line, _ := os.ReadFile(instanceFile(dir))
	name, current := strings.CutPrefix(strings.TrimSpace(string(line)), boot+" "+PathName(dir)+" ")
	hash, err := hex.DecodeString(name)
	return name, current && err == nil && len(hash) == nameBytes
}

// hostMounts returns the host's mount table, or "" in a container that cannot see it.
func hostMounts(own string) string {
	if namespace, _ := os.Readlink("/proc/self/ns/pid"); namespace != hostPIDNamespace {
		return ""
	}
	table, err := os.ReadFile("/proc/1/mountinfo")
	if err != nil { // /proc hides other users' processes
		return own
	}
	return string(table)
}

// storageLocation returns the device of dir and its path within that file system, which are the same
// in every mount namespace, and its mount point. Both are "" if no mount in the table holds dir.
func storageLocation(mountinfo, dir string) (location, mountPoint string) {
	unescape := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace
	for line := range strings.Lines(mountinfo) {
		fields := strings.Split(line, " ")
		if len(fields) < 5 {
			continue
		}
		device, root, point := fields[2], unescape(fields[3]), unescape(fields[4])
		below, err := filepath.Rel(point, dir)
		if err == nil && filepath.IsLocal(below) && len(point) >= len(mountPoint) {
			mountPoint = point
			location = device + " " + filepath.Join(root, below)
		}
	}
	return location, mountPoint
}

// ResolveLinks returns dir without symbolic links, or unchanged if it cannot be resolved.
func ResolveLinks(dir string) string {
	if real, err := filepath.EvalSymlinks(dir); err == nil {
		return real
	}
	return dir
}

const nameBytes = 6

func shortHash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:nameBytes])
}
