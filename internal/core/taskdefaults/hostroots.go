package taskdefaults

import (
	"net/url"
	"slices"
	"strings"

	"github.com/meros-project/meros/offer"
)

// UsesHost reports whether a task mounts a host path or fetches a file:// URI.
func UsesHost(t offer.Task) bool { return mountsHost(t.Volumes) || fetchesHost(t.Command) }

func mountsHost(volumes []offer.Volume) bool {
	return slices.ContainsFunc(volumes, func(v offer.Volume) bool { return v.HostPath != "" })
}

func fetchesHost(c *offer.Command) bool {
	return c != nil && slices.ContainsFunc(c.URIs, func(u offer.URI) bool { return filePath(u) != "" })
}

func filePath(uri offer.URI) string {
	u, err := url.Parse(uri.Value)
	if err != nil || u.Scheme != "file" {
		return ""
	}
	return u.Path
}

// SetHostRoots gives each host path and file:// URI of a task the first of access.Terms.HostRoots that
// contains it, in place of what the task says. Without roots it changes nothing. Like Apply, it copies
// what it changes.
func SetHostRoots(t *offer.Task, roots []string) {
	if len(roots) == 0 {
		return
	}
	setRoots(&t.Volumes, &t.Command, roots)
	SetExecutorHostRoots(&t.Executor, roots)
}

// SetExecutorHostRoots is SetHostRoots for an executor, which may be nil.
func SetExecutorHostRoots(executor **offer.Executor, roots []string) {
	e := *executor
	if len(roots) == 0 || e == nil || !mountsHost(e.Volumes) && !fetchesHost(e.Command) {
		return
	}
	e = new(*e)
	setRoots(&e.Volumes, &e.Command, roots)
	*executor = e
}

func setRoots(volumes *[]offer.Volume, command **offer.Command, roots []string) {
	if mountsHost(*volumes) {
		own := slices.Clone(*volumes)
		for i := range own {
			own[i].HostRoot = rootOf(own[i].HostPath, roots)
		}
		*volumes = own
	}
	if fetchesHost(*command) {
		own := new(**command)
		own.URIs = slices.Clone(own.URIs)
		for i := range own.URIs {
			own.URIs[i].HostRoot = rootOf(filePath(own.URIs[i]), roots)
		}
		*command = own
	}
}

func rootOf(path string, roots []string) string {
	for _, root := range roots {
		if path == root || strings.HasPrefix(path, strings.TrimSuffix(root, "/")+"/") {
			return root
		}
	}
	return ""
}
