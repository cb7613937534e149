package controllercore

import (
	"cmp"
	"slices"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/offer"
)

const maxListedTasks = 1000

// Task has the fields of controller.Task.
type Task struct {
	Key, Revision                    string
	At                               core.Placed
	Status                           offer.Status
	Ready, Draining, Stopping, Ended bool
	Failures                         int
	Why                              string
	Places                           []core.Placed
	Statuses                         []offer.Status
	Cancelled                        bool
}

// Names returns the names of all objects, sorted.
func (c *Core) Names() (names []string) {
	for _, o := range c.objects.Values() {
		if o.Generation > 0 {
			names = append(names, o.name)
		}
	}
	return names
}

// Input returns what a pass would see now, or false if there is no such object.
func (c *Core) Input(name string) (Input, bool) {
	o, _ := c.objects.Get(name)
	if o == nil || o.Generation == 0 {
		return Input{}, false
	}
	return c.input(o), true
}

func (c *Core) input(o *object) Input {
	in := Input{Record: o.Record, Metadata: o.meta, Name: o.name, Error: c.errorOf(o), Volumes: o.volumes(), Slaves: c.slaves.Slaves,
		Tasks: make([]Task, 0, o.tasks.Len()), Histories: make([]History, 0, o.tasks.Len())}
	in.Restored = c.restored
	in.Limit = c.taskLimit(o)
	in.NoStandIns = c.now.Before(o.noStandInsUntil)
	in.Moves = o.moves
	in.SlavesRefused = c.slaves.Err
	in.Values, in.Events = o.listInputs()
	for _, t := range o.tasksByAge() {
		if !t.Idle {
			in.Tasks = append(in.Tasks, c.viewTask(t))
			in.Histories = append(in.Histories, c.historyOf(t))
		}
	}
	return in
}

func (c *Core) viewTask(t *task) Task {
	v := Task{Key: t.key, Revision: t.Revision, At: t.place(0), Status: t.Members[0].status(), Ready: t.ready(), Draining: c.draining(t),
		Stopping: t.leaving(), Cancelled: t.Kept, Ended: t.Ended, Failures: t.Progress.Failures, Why: t.Why}
	if t.template.Task != nil {
		return v
	}
	// A group has the status that says most: a failure, rather than the kills that it has caused.
	rank := func(s offer.State) int {
		return slices.Index([]offer.State{offer.Killing, offer.Killed, offer.Running, offer.Finished}, s)
	}
	for i := range t.Members {
		st := t.Members[i].status()
		v.Places, v.Statuses = append(v.Places, t.place(i)), append(v.Statuses, st)
		if rank(st.State) < rank(v.Status.State) {
			v.Status = st
		}
	}
	return v
}

// place is zero while the task waits.
func (t *task) place(i int) core.Placed {
	if t.Live || t.Ended {
		return t.Members[i].At
	}
	return core.Placed{}
}

func (o *object) tasksByAge() []*task {
	tasks := o.tasks.Values()
	slices.SortFunc(tasks, func(a, b *task) int { return cmp.Compare(a.Serial, b.Serial) })
	return tasks
}

// volumes returns the keys that have volumes or will have, unless they are to be wiped.
func (o *object) volumes() (keys []string) {
	for _, t := range o.tasks.Values() {
		if t.VolumeRole != "" && !t.Wipe {
			keys = append(keys, t.key)
		}
	}
	return keys
}

// storedSecrets returns the names of the stored secrets that the object's unfinished tasks use.
func (o *object) storedSecrets() (names []string) {
	for _, t := range o.tasks.Values() {
		if t.Idle || t.Ended {
			continue
		}
		for _, member := range t.template.Tasks() {
			for _, secret := range member.Task.Secrets {
				if secret.Name != "" && !slices.Contains(names, secret.Name) {
					names = append(names, secret.Name)
				}
			}
		}
	}
	return names
}

func (c *Core) describe(o *object, r *Record) kindapi.Object {
	d := kindapi.Object{Kind: c.cfg.Kind, Name: o.name, Owner: r.Owner.Name, Version: r.Version, Generation: r.Generation, Observed: r.Observed,
		Updated: r.Updated, Deleting: r.Deleting, Error: c.errorOf(o), Spec: r.Spec, Status: r.Status, Volumes: o.volumes(),
		UID: o.meta.UID, Created: o.meta.Created, Labels: o.meta.Labels}
	d.Orphans = o.orphanIDs()
	d.Empty = o.emptyVolumes()
	d.Secrets = o.storedSecrets()
	for _, t := range o.tasks.Values() {
		d.TaskCount += len(t.Members)
		if t.ready() {
			d.ReadyCount += len(t.Members)
		}
		for i := range t.Members {
			if t.Ended && t.Members[i].State == offer.Finished {
				d.Finished++
			}
		}
	}
	return d
}

// describeKey answers with nothing but the task of one key, if that has any.
func (c *Core) describeKey(o *object, key string) (reply Reply) {
	if t, _ := o.tasks.Get(key); t != nil && !t.Idle {
		reply.Object.Tasks = c.describeTasks([]*task{t})
		m := &t.Members[0]
		reply.Log = &offer.LogRef{Task: m.At.Task, Stored: offer.StoredFilesOf(m.Data).Logs}
	}
	return reply
}

// describeTaskPage answers with nothing but the oldest tasks whose serial is at least from, and their
// count. It splits no group.
func (c *Core) describeTaskPage(o *object, from int64) (reply Reply) {
	var page []*task
	for _, t := range o.tasksByAge() {
		if t.Serial < from {
			continue
		}
		if len(page) > 0 && reply.Object.TaskCount+len(t.Members) > maxListedTasks {
			reply.NextTasks = new(t.Serial)
			break
		}
		page = append(page, t)
		reply.Object.TaskCount += len(t.Members)
	}
	reply.Object.Tasks = c.describeTasks(page)
	return reply
}

func (c *Core) describeTasks(tasks []*task) (rows []kindapi.Task) {
	for _, t := range tasks {
		ready, draining := t.ready(), c.draining(t)
		for i := 0; i < len(t.Members) && len(rows) < maxListedTasks; i++ {
			m, at := &t.Members[i], t.place(i)
			row := kindapi.Task{Key: t.key, Revision: t.Revision, ID: cmp.Or(m.At.Task, t.template.memberID(t.ID, i)), State: kindapi.Waiting,
				Slave: at.Slave, Hostname: at.Hostname, Ports: at.Ports, Ready: ready, Draining: draining, Stopping: t.leaving(), Ended: t.Ended,
				Failures: t.Progress.Failures, Why: t.Why}
			if t.Live || t.Ended {
				row.State = m.State.String()
			}
			rows = append(rows, row)
		}
	}
	return rows
}
