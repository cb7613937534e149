package message

import (
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
)

// The sizes below, like offercheck.SizeOfTask, are estimates of the encoded length in bytes, for cutting what is long into parts. They are generous: a part
// may be smaller than it could be, never larger than a frame.

// SizeOfStatus estimates a status.
func SizeOfStatus(s *offer.Status) int {
	n := 192 + len(s.TaskID) + len(s.SlaveID) + len(s.ExecutorID) + PayloadSize(s) + offercheck.SizeOfResources(s.Limitation)
	if s.Check != nil {
		n += 48
	}
	if s.Container != nil {
		n += 64 + len(s.Container.ID) + len(s.Container.Sandbox)
	}
	return n
}

// PayloadSize returns the bytes of a status that count against MaxUpdateBytes: its message, data and labels.
func PayloadSize(s *offer.Status) int {
	n := len(s.Message) + len(s.Data)
	for _, l := range s.Labels {
		n += 16 + len(l.Key) + len(l.Value)
	}
	return n
}

// SizeOfTaskRef estimates the name of a task.
func SizeOfTaskRef(r *TaskRef) int { return 32 + len(r.Framework) + len(r.Task) + len(r.Slave) }

// SizeOfSlave estimates a slave.
func SizeOfSlave(s *offer.Slave) int {
	return 256 + len(s.ID) + len(s.Hostname) + len(s.Address) + offercheck.SizeOfResources(s.Resources) + sizeOfAttributes(s.Attributes)
}

// SizeOfOffer estimates an offer.
func SizeOfOffer(o *offer.Offer) int {
	n := 256 + len(o.ID) + len(o.FrameworkID) + len(o.SlaveID) + len(o.Hostname) + len(o.Address) + len(o.Role) + offercheck.SizeOfResources(o.Resources) +
		sizeOfAttributes(o.Attributes) + len(o.Demand) + 4*len(o.Units)
	for _, id := range o.Executors {
		n += 8 + len(id)
	}
	return n
}

func sizeOfAttributes(list []offer.Attribute) (n int) {
	for i := range list {
		n += 64 + len(list[i].Name) + len(list[i].Text) + 24*len(list[i].Ranges)
	}
	return n
}
