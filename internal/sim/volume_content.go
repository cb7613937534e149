package sim

import (
	"slices"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A Volume is the directory of a persistent volume.
type Volume struct {
	ID    string
	Slave int // counted from 0
	Content
}

// Content is what tasks have written to a volume. The zero value is an empty directory.
type Content struct {
	Dataset int // the same in all copies
	Counter int
	Used    resource.Scalar // MiB
}

// A VolumeWatcher plays the tasks that write to volumes. Without one, all volumes stay empty.
type VolumeWatcher interface {
	// Mounted is called when a process starts on a volume. It may change the content.
	Mounted(v *Volume, size resource.Scalar)
	Destroyed(v *Volume)
}

// An Inspector is a testing.TB to which frameworktest shows the world behind its cluster.
type Inspector interface{ Inspect(*World) }

// WatchVolumes sets the watcher.
func (w *World) WatchVolumes(watcher VolumeWatcher) { w.volumeWatcher = watcher }

// Volumes returns the volumes of all machines.
func (w *World) Volumes() (all []*Volume) {
	for _, s := range w.slaves {
		all = append(all, s.runtime.directories...)
	}
	return all
}

// Mounted reports whether a process runs on a volume.
func (w *World) Mounted(v *Volume) bool {
	return slices.ContainsFunc(w.slaves[v.Slave].runtime.running, func(r *record) bool {
		return slices.Contains(volumes(r.resources), v.ID)
	})
}

// SlaveID returns the ID of the i-th slave.
func (w *World) SlaveID(i int) offer.SlaveID { return w.slaves[i].sid }

// DestroyVolume has an operator ask the leader, once, to destroy a volume.
func (w *World) DestroyVolume(v *Volume) {
	if s := w.slaves[v.Slave]; s.core != nil {
		disk := s.core.View().Slave.Resources.Volumes().Filter(func(r resource.Resource) bool { return r.Volume.ID == v.ID })
		w.operator.ask(message.Operate{Verb: message.VerbDestroy, Slave: s.sid, Resources: disk})
	}
}

// directory returns nil if the machine has no such volume.
func (r *runtime) directory(id string) *Volume {
	if i := slices.IndexFunc(r.directories, func(v *Volume) bool { return v.ID == id }); i >= 0 {
		return r.directories[i]
	}
	return nil
}

func (r *runtime) makeDirectory(s *slave, id string) {
	if r.directory(id) == nil {
		r.directories = append(r.directories, &Volume{ID: id, Slave: s.number})
	}
}

func (r *runtime) removeDirectory(s *slave, id string) {
	v := r.directory(id)
	r.directories = slices.DeleteFunc(r.directories, func(other *Volume) bool { return other == v })
	if v != nil && s.w.volumeWatcher != nil {
		s.w.volumeWatcher.Destroyed(v)
	}
}

func (r *runtime) mountVolumes(s *slave, task *offer.Task) {
	if s.w.volumeWatcher == nil {
		return
	}
	for _, disk := range task.Resources.Volumes() {
		r.makeDirectory(s, disk.Volume.ID)
		s.w.volumeWatcher.Mounted(r.directory(disk.Volume.ID), disk.Scalar)
	}
}

// inspectVolumes objects to an operation that would harm content, as the slave's shell does.
func (s *slave) inspectVolumes(m message.Message) {
	apply := slavecore.Guarded(m)
	if apply == nil {
		return
	}
	for _, disk := range apply.Operation.Resources.Volumes() {
		allowed := disk.Scalar
		if apply.Operation.Kind == offer.OperationDestroyEmpty {
			allowed = 0
		}
		if v := s.runtime.directory(disk.Volume.ID); v != nil && v.Used > allowed {
			s.step(slavecore.ContentInTheWay{Operation: apply.UUID, Why: "volume " + v.ID + " holds " + v.Used.String() + " MiB"})
			return
		}
	}
}
