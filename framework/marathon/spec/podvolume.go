package spec

import (
	"fmt"
	"slices"

	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/internal/base/fielderr"
	"github.com/meros-project/meros/offer"
)

// volume finds one of the pod's volumes by name; nil if there is none.
func (p *Pod) volume(name string) *PodVolume {
	if n := slices.IndexFunc(p.Volumes, func(v PodVolume) bool { return v.Name == name }); n >= 0 {
		return &p.Volumes[n]
	}
	return nil
}

func (p *Pod) persistent(m Mount) bool {
	v := p.volume(m.Name)
	return v != nil && v.Persistent != nil
}

// VolumeOwner returns the index of the container that holds the persistent volumes: the first that
// mounts one. It is -1 if none does.
func (p *Pod) VolumeOwner() int {
	for i := range p.Containers {
		if slices.ContainsFunc(p.Containers[i].VolumeMounts, p.persistent) {
			return i
		}
	}
	return -1
}

// heldMounts returns one mount for each persistent volume in use, as the owner holds them. Their
// order numbers the volumes on the slave. A volume that the owner does not write to is held at a
// path in its sandbox.
func (p *Pod) heldMounts() (held []Mount) {
	owner := p.VolumeOwner()
	if owner < 0 {
		return nil
	}
	hold := func(m Mount) {
		if p.persistent(m) && !slices.ContainsFunc(held, func(h Mount) bool { return h.Name == m.Name }) {
			held = append(held, m)
		}
	}
	for _, m := range p.Containers[owner].VolumeMounts {
		if !m.ReadOnly {
			hold(m)
		}
	}
	for i := range p.Containers {
		for _, m := range p.Containers[i].VolumeMounts {
			hold(Mount{Name: m.Name, MountPath: ".volume-" + m.Name})
		}
	}
	return held
}

// volumesOf returns the volumes that a container would have as an app. Each mount of a persistent
// volume either holds it or borrows it from the one that does.
func (p *Pod) volumesOf(k *PodContainer, held []Mount) []Volume {
	out := []Volume{}
	var owner *PodContainer
	if len(held) > 0 {
		owner = &p.Containers[p.VolumeOwner()]
	}
	for _, m := range k.VolumeMounts {
		v := p.mount(m)
		n := slices.IndexFunc(held, func(h Mount) bool { return h.Name == m.Name })
		if n >= 0 && (k != owner || m != held[n]) {
			v.Persistent, v.borrowed = nil, launchercore.VolumeID(offer.TaskID(owner.Name), n)
		}
		out = append(out, v)
	}
	for _, m := range held {
		if k == owner && !slices.Contains(k.VolumeMounts, m) {
			out = append(out, p.mount(m))
		}
	}
	return out
}

// mount converts a container's mount to the volume that an app would have.
func (p *Pod) mount(m Mount) Volume {
	out := Volume{ContainerPath: m.MountPath, Mode: "RW"}
	if m.ReadOnly {
		out.Mode = "RO"
	}
	if v := p.volume(m.Name); v != nil {
		out.HostPath, out.Persistent, out.Secret = v.Host, v.Persistent, v.Secret
		if *v == (PodVolume{Name: v.Name}) {
			out.shared = v.Name
		}
	}
	return out
}

func (c *checker) podVolumes(p *Pod) {
	if len(p.Volumes) > maxList {
		c.add("/volumes", "has %d, must have at most %d", len(p.Volumes), maxList)
		return
	}
	for i := range p.Containers {
		for j, m := range p.Containers[i].VolumeMounts {
			path := fmt.Sprintf("/containers/%d/volumeMounts/%d/name", i, j)
			c.need(p.volume(m.Name) != nil, path, "is %s, must be the name of one of volumes", fielderr.Clip(m.Name))
		}
	}
	for i := range p.Volumes {
		v, path := &p.Volumes[i], fmt.Sprintf("/volumes/%d", i)
		c.need(offer.ValidateID("name", v.Name) == nil && p.volume(v.Name) == v, path+"/name", "is %s, must be a name without slashes, and must not repeat", fielderr.Clip(v.Name))
		c.need(v.Host == "" || v.Host[0] == '/', path+"/host", "is %s, must be an absolute path", fielderr.Clip(v.Host))
		c.need(v.Host == "" && (v.Secret == "" || v.Persistent == nil) || v.Secret == "" && v.Persistent == nil, path, "must have at most one of host, persistent and secret")
	}
}
