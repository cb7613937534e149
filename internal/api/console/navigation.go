package console

import "slices"

// A section is an entry of the navigation. Its name is the section of some pages.
type section struct {
	Name, Link, Icon string
	Key              int // the digit that leads to it
	Hint             string

	needsCluster bool // its pages are for readers who see the whole cluster
}

// A sectionGroup is the entries below one heading.
type sectionGroup struct {
	Heading  string
	Sections []section
}

// navigation returns the entries for a reader. Work is listed by what its owner submitted first, and
// then by the tasks and demands that all kinds of work become.
func navigation(seesCluster bool) []sectionGroup {
	groups := []sectionGroup{
		{"Cluster", []section{
			{Name: "Overview", Link: "./", Icon: "overview", Key: 1, Hint: "Problems, allocation and recent events"},
			{Name: "Slaves", Link: "slaves", Icon: "slaves", Key: 2, Hint: "The machines", needsCluster: true},
			{Name: "Roles", Link: "roles", Icon: "roles", Key: 3, Hint: "Shares and quotas", needsCluster: true},
			{Name: "Frameworks", Link: "frameworks", Icon: "frameworks", Key: 4, Hint: "The schedulers that start tasks"},
			{Name: "Usage", Link: "usage", Icon: "usage", Key: 5, Hint: "Hours used, by role and day", needsCluster: true},
		}},
		{"Work", []section{
			{Name: "Services", Link: "services", Icon: "services", Key: 6, Hint: "Marathon's apps and pods"},
			{Name: "Batch jobs", Link: "batch", Icon: "batch", Key: 7, Hint: "Submitted commands and function calls"},
			{Name: "Cron jobs", Link: "jobs", Icon: "jobs", Key: 8, Hint: "Chronos' scheduled and dependent jobs"},
			{Name: "Tasks", Link: "tasks", Icon: "tasks", Key: 9, Hint: "The processes of all work"},
			{Name: "Queue", Link: "queue", Icon: "queue", Key: 0, Hint: "All work that waits for resources"},
		}},
	}
	for i := range groups {
		groups[i].Sections = slices.DeleteFunc(groups[i].Sections, func(s section) bool { return s.needsCluster && !seesCluster })
	}
	return groups
}
