package tasknet

import (
	"context"
	"os"
	"path"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

const (
	resolvConf       = "/etc/resolv.conf"
	resolvCheckEvery = 500 * time.Millisecond
)

// resolver is the isolator that mounts the slave's resolv.conf in containers.
type resolver struct {
	file   string
	mounts bool // the chain can mount files
	// watched has a *resolvMount for each container whose mount lies on a file of the host, and nil
	// until it is attached.
	watched sync.Map
}

type resolvMount struct {
	id      proctree.ID
	covered os.FileInfo // the host's file when the container was last checked; nil before that
}

func (*resolver) Name() string { return "resolver" }

func (r *resolver) Lacks() []string {
	if r.mounts {
		return nil
	}
	return []string{"the names of services, which need the namespace isolator"}
}

func (r *resolver) Prepare(_ context.Context, spec *isolation.Spec, plan *isolation.Plan) error {
	if plan.Namespaces == nil || spec.Network == offer.NetworkNone {
		return nil
	}
	target := resolvConf
	if spec.Image == nil {
		var err error
		if target, err = filepath.EvalSymlinks(resolvConf); err != nil {
			return nil // the host's root has no file to mount over
		}
	}
	plan.Mounts = slices.DeleteFunc(plan.Mounts, func(m isolation.Mount) bool { return m.Field == "network" && m.Target == target }) // the bridge's
	if !slices.ContainsFunc(plan.Mounts, func(m isolation.Mount) bool { return m.Target == target || m.Target == path.Dir(target) }) {
		plan.Mounts = append(plan.Mounts, isolation.Mount{Field: "resolver", Target: target, Source: r.file, ReadOnly: true})
		if spec.Image == nil {
			r.watched.Store(spec.Container, nil)
		}
	}
	return nil
}

func (r *resolver) Attach(_ context.Context, container string, pid int) error {
	if id, err := proctree.Identify(pid); err == nil {
		r.watched.CompareAndSwap(container, nil, &resolvMount{id: id})
	}
	return nil
}

func (r *resolver) Cleanup(_ context.Context, container string) error {
	r.watched.Delete(container)
	return nil
}

func (r *resolver) Recover(_ context.Context, running []isolation.Recovered) error {
	target, _ := filepath.EvalSymlinks(resolvConf)
	for _, c := range running {
		own := slices.ContainsFunc(c.Spec.Volumes, func(v offer.Volume) bool { return v.ContainerPath == target || v.ContainerPath == path.Dir(target) })
		if id, err := proctree.Identify(c.PID); err == nil && !own && c.Spec.Image == nil && c.Spec.Network != offer.NetworkNone {
			r.watched.Store(c.Spec.Container, &resolvMount{id: id})
		}
	}
	return nil
}

// WatchResolvConf repairs the containers' resolv.conf until ctx ends. When the host renames a new
// file over its own, the kernel removes the mounts on the old one in all namespaces.
func (n *Network) WatchResolvConf(ctx context.Context) {
	failure := ""
	for r := n.discovery.resolver; r != nil && r.mounts && ctx.Err() == nil; retry.Sleep(ctx, resolvCheckEvery) {
		target, _ := filepath.EvalSymlinks(resolvConf)
		host, err := os.Stat(target)
		if err != nil {
			continue
		}
		for container, value := range r.watched.Range {
			m, _ := value.(*resolvMount)
			if m == nil || os.SameFile(m.covered, host) && m.covered.ModTime().Equal(host.ModTime()) { // inodes are reused
				continue
			}
			if err := coverHostFile(m.id, r.file, target, host); err == nil {
				m.covered = host
			} else if err.Error() != failure {
				failure = err.Error()
				n.env.Log.Warn("failed to restore a task's resolv.conf; it resolves no cluster names", "container", container, "err", err)
			}
		}
	}
}
