package offer

import "github.com/meros-project/meros/offer/resource"

// FrameworkLabel is the label of a reservation that has the ID of the framework which made it.
const FrameworkLabel = "meros.framework"

// A VolumeQuery asks which persistent volumes exist.
type VolumeQuery struct {
	// Roles are those of the volumes. One that the framework may not subscribe to is ignored.
	Roles []string
	// Slaves are those for which the framework needs to know whether the list is complete.
	Slaves []SlaveID
	// Own adds the volumes of any role that have this framework's FrameworkLabel.
	Own bool
}

// A VolumeList answers a VolumeQuery.
type VolumeList struct {
	// Volumes include those in use, but not those with the FrameworkLabel of another live framework.
	Volumes []ListedVolume
	// Complete has those of the query's Slaves that certainly have no further volumes, or are gone.
	Complete []SlaveID
	// Settling is true while slaves return to a new leading master, for a minute at most.
	Settling bool
	// Gone has those of Slaves that are gone, or have left this leader.
	Gone []SlaveID
	// TakenDown has those of Slaves that are drained or down for maintenance, until their window ends, or
	// for a day without one.
	TakenDown []SlaveID
	// Unscheduled has those of TakenDown that are drained without a maintenance window.
	Unscheduled []SlaveID
}

// A ListedVolume is a persistent volume on a slave.
type ListedVolume struct {
	ID, Role string
	Slave    SlaveID
	Hostname string
	// Labels are those of its reservation. Own is true if FrameworkLabel names the framework that asks.
	Labels []resource.Label
	Own    bool
	// Unconfirmed is true if its slave is silent or busy with an operation, so it may no longer exist.
	Unconfirmed bool
	// Support says which of the framework's tasks its slave can run. It is zero until the slave has
	// registered.
	Support Support
	// Withheld is true while nothing of its slave is offered, as when that is drained or unreachable.
	Withheld bool
}
