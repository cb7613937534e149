// Package cdi configures the GPU isolator from Container Device Interface specs, such as those that
// `nvidia-ctk cdi generate` writes.
//
// A spec's device nodes, bind mounts and variables are applied. Its hooks are not run. In their
// place, the host's symbolic links to a mounted library, such as libcuda.so.1, are mounted too, and in an
// image so are the links that NVIDIA's hook create-symlinks would make.
// Additional groups, network devices and Intel RDT settings are ignored.
package cdi

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	oci "github.com/opencontainers/runtime-spec/specs-go"
	"tags.cncf.io/container-device-interface/pkg/cdi"

	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/gpu"
)

// Load reads the specs in dirs, or in /etc/cdi and /var/run/cdi if dirs is empty. devices names the
// GPUs, as in "nvidia.com/gpu=0". If it is empty, they are the devices of class gpu, each counted
// once whatever aliases it has; the result has none if there are no such specs.
//
// The specs are read again for each task, so they can be regenerated after a driver's upgrade.
func Load(dirs, devices []string) (gpu.Config, error) {
	cache, invalid := readSpecs(dirs)
	explicit := len(devices) > 0
	if !explicit {
		devices = candidates(cache)
	}
	cfg := gpu.Config{Resolve: func(devices []string) (gpu.Edits, error) { return resolve(dirs, devices) }}
	for _, name := range devices {
		d := cache.GetDevice(name)
		if d == nil {
			return gpu.Config{}, errors.Join(fmt.Errorf("no CDI spec has the device %q (allowed: %s)", name,
				cmp.Or(strings.Join(cache.ListDevices(), ", "), "none")), invalid)
		}
		same := slices.IndexFunc(cfg.Devices, func(other string) bool { return overlap(d, cache.GetDevice(other)) })
		switch {
		case same < 0:
			cfg.Devices = append(cfg.Devices, name)
		case explicit:
			return gpu.Config{}, fmt.Errorf("the CDI devices %q and %q are the same GPU (allowed: distinct devices)", cfg.Devices[same], name)
		}
	}
	if len(cfg.Devices) == 0 {
		return gpu.Config{}, invalid
	}
	return cfg, nil
}

// readSpecs returns the valid specs, and the errors of the others.
func readSpecs(dirs []string) (*cdi.Cache, error) {
	options := []cdi.Option{cdi.WithAutoRefresh(false)}
	if len(dirs) > 0 {
		options = append(options, cdi.WithSpecDirs(dirs...))
	}
	cache, _ := cdi.NewCache(options...) // documented never to fail
	return cache, cache.Refresh()
}

// candidates lists the devices of class gpu, the shortest names first: an index before a UUID.
func candidates(cache *cdi.Cache) []string {
	names := slices.DeleteFunc(cache.ListDevices(), func(name string) bool {
		d := cache.GetDevice(name)
		return d.GetSpec().GetClass() != "gpu" || d.Name == "all"
	})
	slices.SortStableFunc(names, func(a, b string) int { return len(a) - len(b) })
	return names
}

// overlap reports whether one device has all the nodes of the other. Sharing only some is normal,
// for example between the partitions of one card.
func overlap(a, b *cdi.Device) bool {
	x, y := hostNodes(a), hostNodes(b)
	if len(x) > len(y) {
		x, y = y, x
	}
	return a == b || len(x) > 0 && !slices.ContainsFunc(x, func(node string) bool { return !slices.Contains(y, node) })
}

func hostNodes(d *cdi.Device) (paths []string) {
	for _, n := range d.ContainerEdits.DeviceNodes {
		paths = append(paths, cmp.Or(n.HostPath, n.Path))
	}
	return paths
}

// uuids returns the UUIDs under which NVIDIA's spec also lists the devices. Unlike an index, a UUID
// means the same GPU whichever others are hidden.
func uuids(cache *cdi.Cache, devices []string) (ids []string) {
	for _, name := range devices {
		nodes := hostNodes(cache.GetDevice(name))
		for _, alias := range cache.ListDevices() {
			isUUID := strings.HasPrefix(alias, "nvidia.com/gpu=GPU-") || strings.HasPrefix(alias, "nvidia.com/gpu=MIG-")
			if d := cache.GetDevice(alias); isUUID && (alias == name || len(nodes) > 0 && slices.Equal(nodes, hostNodes(d))) {
				ids = append(ids, d.Name)
				break
			}
		}
	}
	return ids
}

// resolve lets the library edit an empty OCI spec, and translates the result.
func resolve(dirs, devices []string) (gpu.Edits, error) {
	cache, invalid := readSpecs(dirs)
	spec := &oci.Spec{Process: &oci.Process{}, Linux: &oci.Linux{Resources: &oci.LinuxResources{}}}
	if _, err := cache.InjectDevices(spec, devices...); err != nil {
		return gpu.Edits{}, errors.Join(err, invalid)
	}
	edits := gpu.Edits{Environment: spec.Process.Env}
	if ids := uuids(cache, devices); len(ids) == len(devices) {
		edits.Environment = append(edits.Environment, "CUDA_VISIBLE_DEVICES="+strings.Join(ids, ","))
	}
	for _, d := range spec.Linux.Devices {
		access := ""
		for _, rule := range spec.Linux.Resources.Devices {
			if rule.Type == d.Type && *rule.Major == d.Major && *rule.Minor == d.Minor {
				access = strings.ReplaceAll(rule.Access, "m", "") // tasks make no nodes
			}
		}
		if access != "" {
			edits.Nodes = append(edits.Nodes, isolation.Device{Path: d.Path, Block: d.Type == "b", Major: uint32(d.Major), Minor: uint32(d.Minor), Access: access})
		}
	}
	for _, m := range spec.Mounts {
		if m.Type != "" && m.Type != "bind" && m.Type != "none" {
			return gpu.Edits{}, fmt.Errorf("the CDI mount %s is of type %q (allowed: bind)", m.Destination, m.Type)
		}
		edits.Mounts = append(edits.Mounts, isolation.Mount{Source: m.Source, Target: m.Destination, ReadOnly: slices.Contains(m.Options, "ro")})
	}
	edits.Mounts = withLibraryLinks(edits.Mounts)
	if spec.Hooks != nil {
		edits.ImageMounts = linkMounts(hookLinks(spec.Hooks.CreateContainer), edits.Mounts)
	}
	return edits, nil
}

// withLibraryLinks mounts each shared library also under the names of the links to it in its
// directory on the host. Programs load libcuda.so.1, but a spec mounts libcuda.so.VERSION and leaves
// the link to a hook that runs ldconfig.
func withLibraryLinks(mounts []isolation.Mount) []isolation.Mount {
	listings := map[string][]os.DirEntry{}
	for _, m := range slices.Clone(mounts) {
		dir, name := filepath.Split(m.Source)
		stem, _, isLibrary := strings.Cut(name, ".so.")
		library, err := os.Stat(m.Source)
		if !isLibrary || err != nil {
			continue
		}
		if listings[dir] == nil {
			listings[dir], _ = os.ReadDir(dir)
		}
		for _, e := range listings[dir] {
			if e.Type()&os.ModeSymlink == 0 || !strings.HasPrefix(e.Name(), stem+".so") {
				continue
			}
			link := isolation.Mount{Source: dir + e.Name(), Target: filepath.Join(filepath.Dir(m.Target), e.Name()), ReadOnly: m.ReadOnly}
			st, err := os.Stat(link.Source)
			if err == nil && os.SameFile(st, library) && !slices.ContainsFunc(mounts, func(o isolation.Mount) bool { return o.Target == link.Target }) {
				mounts = append(mounts, link)
			}
		}
	}
	return mounts
}
