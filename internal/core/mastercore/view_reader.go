package mastercore

import (
	"iter"
	"time"

	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

// A View is an immutable snapshot of a Core. It shares memory with the core, and any number of
// goroutines may read it without locks. Callers must not modify what it returns.
type View struct{ viewReader }

// viewReader is a *viewData, whose methods have the documentation. The interface keeps the core's
// generic tables, and the cost of compiling them, out of every package that reaches a View.
type viewReader interface {
	Operations() iter.Seq[Operation]
	Reservable() func(role, name string) resource.Scalar
	Summary() Summary
	OnHold() bool
	Slaves() iter.Seq[Slave]
	Slave(id offer.SlaveID) (Slave, bool)
	Frameworks() iter.Seq[Framework]
	Framework(id offer.FrameworkID) (Framework, bool)
	Tasks() iter.Seq[Task]
	TasksOf(id offer.FrameworkID) iter.Seq[Task]
	LiveTasksOf(id offer.FrameworkID) iter.Seq[Task]
	EndedTasksOf(id offer.FrameworkID) iter.Seq[Task]
	States(yield func(offer.FrameworkID, offer.SlaveID, offer.State))
	TasksOn(id offer.SlaveID) iter.Seq[Task]
	Offers() iter.Seq[offer.Offer]
	Roles() iter.Seq[*registry.RoleRecord]
	Filtered(visible func(offer.Framework) bool) *View
	Sharing(shared func(*offer.Framework, offer.TaskID) bool) *View
	Redacted(redact func(resource.Resources) resource.Resources) *View
	EditingMessages(edit MessageEditor) *View
	HiddenFrameworks() iter.Seq[Framework]
	ServesNames() bool
	UnheardSlaves() []offer.SlaveID
	AllSlavesLack(a offer.Abilities) bool
	ServiceNamesOf(of func(*offer.Framework) bool) iter.Seq[string]
	HiddenTasks(ended bool, of func(*offer.Framework) bool, keep func(*offer.Framework, offer.TaskID) bool) iter.Seq[Task]
	Service(name string) (best Framework, found bool)
	UsedByRole(id offer.SlaveID) (out []allocator.Allotment)
	Uses(yield func(offer.FrameworkID, resource.Resources))
	InverseOffers() iter.Seq2[Slave, Asked]
	ScanTasks(keep func(*offer.Framework) bool, yield func(*TaskBrief) bool)
	ScanSlaves(yield func(*SlaveBrief, []Executor))
	TaskAt(ref uint32) Task
	Usage() Usage
	Queue() []QueuedDemand
	Describe() string
	Schedule() Schedule
	Problems() (out []Problem)
	RoleUsage(first, last time.Time) []DayUsage
	Services(name string) (out []Service, complete bool)
	Figures() Figures
	TasksSince(old *View) iter.Seq[TaskChange]
	SlavesSince(old *View) iter.Seq2[Slave, bool]
	TimeLimits(yield func(string, offer.TimeLimits) bool)
}

func dataOf(v *View) *viewData { return v.viewReader.(*viewData) }
