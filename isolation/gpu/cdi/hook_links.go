package cdi

import (
	"maps"
	"path"
	"slices"
	"strings"

	oci "github.com/opencontainers/runtime-spec/specs-go"

	"github.com/meros-project/meros/isolation"
)

const maxLinkDepth = 8

// hookLinks returns the targets of the symbolic links that NVIDIA's hook create-symlinks would make,
// by the links' paths. Its arguments have the form TARGET::LINK.
func hookLinks(hooks []oci.Hook) map[string]string {
	links := map[string]string{}
	for _, hook := range hooks {
		if !slices.Contains(hook.Args, "create-symlinks") {
			continue
		}
		for _, arg := range hook.Args {
			target, link, _ := strings.Cut(strings.TrimPrefix(arg, "--link="), "::")
			if !path.IsAbs(link) {
				continue
			}
			if !path.IsAbs(target) {
				target = path.Join(path.Dir(link), target)
			}
			links[path.Clean(link)] = target
		}
	}
	return links
}

// linkMounts returns a mount in place of each link that leads to a mounted file. Compilers need
// libcuda.so, which many hosts do not have.
func linkMounts(links map[string]string, mounts []isolation.Mount) (added []isolation.Mount) {
	byTarget := map[string]isolation.Mount{}
	for _, m := range mounts {
		byTarget[m.Target] = m
	}
	for _, link := range slices.Sorted(maps.Keys(links)) {
		if _, mounted := byTarget[link]; mounted {
			continue
		}
		target := link
		for range maxLinkDepth {
			target = links[target]
			if m, mounted := byTarget[target]; mounted {
				m.Target = link
				added = append(added, m)
				break
			}
		}
	}
	return added
}
