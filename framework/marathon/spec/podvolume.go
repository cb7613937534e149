package spec

import (
	"fmt"
	"slices"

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

// VolumeOwner returns the index of the container that mounts the persistent volumes; -1 if none does.
func (p *Pod) VolumeOwner() int {
	for i := range p.Containers {
		if slices.ContainsFunc(p.Containers[i].VolumeMounts, p.persistent) {
			return i
		}
	}
	return -1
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
	owner, mounted := p.VolumeOwner(), map[string]bool{}
	for i := range p.Containers {
		for j, m := range p.Containers[i].VolumeMounts {
			path := fmt.Sprintf("/containers/%d/volumeMounts/%d/name", i, j)
			c.need(p.volume(m.Name) != nil, path, "is %s, must be the name of one of volumes", clip(m.Name))
			if p.persistent(m) {
				c.need(i == owner && !mounted[m.Name], path, "is %s, but persistent volumes must be mounted once, and all by one container (%s)",
					clip(m.Name), clip(p.Containers[owner].Name))
				mounted[m.Name] = true
			}
		}
	}
	for i := range p.Volumes {
		v, path := &p.Volumes[i], fmt.Sprintf("/volumes/%d", i)
		c.need(offer.ValidateID("name", v.Name) == nil && p.volume(v.Name) == v, path+"/name", "is %s, must be a name without slashes, and must not repeat", clip(v.Name))
		c.need(v.Host == "" || v.Host[0] == '/', path+"/host", "is %s, must be an absolute path", clip(v.Host))
		c.need(v.Host == "" && (v.Secret == "" || v.Persistent == nil) || v.Secret == "" && v.Persistent == nil, path, "must have at most one of host, persistent and secret")
	}
}
