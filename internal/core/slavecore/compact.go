package slavecore

// Compact returns the shortest journal that replays to the current state, including checkpoints in
// flight. The shell answers those as usual once the new journal is on disk.
func (c *Core) Compact() []Record {
	out := []Record{}
	if c.boot != "" {
		out = append(out, &Boot{ID: c.boot})
	}
	if c.slave.ID != "" {
		out = append(out, &Registered{Cluster: c.cluster, Slave: c.slave, Proof: c.proof})
	}
	if c.reign != 0 {
		out = append(out, &Reign{Reign: c.reign})
	}
	for o := range c.operations.all {
		if h := o.stream.head(); h != nil {
			out = append(out, &Resources{Total: c.slave.Resources, Framework: o.framework, Status: h.value})
		}
	}
	if c.draining != nil {
		d := *c.draining
		out = append(out, &Draining{Config: &d})
	}
	for f := range c.frameworks.all {
		if f.info.NoCheckpoint {
			continue
		}
		for e := range f.executors.all {
			out = append(out, e.started())
		}
		for t := range f.tasks.all {
			if !t.answerOnly {
				out = t.compact(out)
			}
		}
	}
	return out
}

func (e *executor) started() *ExecutorStarted {
	return &ExecutorStarted{Framework: *e.fw.info, Role: e.role, Executor: e.info, Container: e.container, Token: e.token, Volumes: e.volumes, Begun: e.begun}
}

func (t *task) compact(out []Record) []Record {
	l := &Launched{Framework: t.fw.info, Role: t.role, Task: t.info, Container: t.container, Group: t.groupID, At: t.at, Build: t.build}
	if t.exec != nil {
		l.Executor = t.exec.info.ID
	}
	if t.state.Terminal() && len(t.info.Data) > 0 { // only a launch needs the input
		info := *t.info
		info.Data = nil
		l.Task = &info
	}
	out = append(out, l)
	if t.last != nil {
		out = append(out, &Updated{Framework: t.fw.id, Status: t.last}, &Acked{Framework: t.fw.id, Task: t.info.ID, UUID: t.last.UUID})
	}
	for i := range t.stream.entries {
		out = append(out, &Updated{Framework: t.fw.id, Status: &t.stream.entries[i].value.Status})
	}
	if t.instance != nil && t.instance.ready {
		out = append(out, &Readied{Framework: t.fw.id, Task: t.info.ID, Ready: true})
	}
	if t.kill != nil && !t.state.Terminal() {
		out = append(out, &Killed{Framework: t.fw.id, Task: t.info.ID, Policy: exactPolicy(t.kill.grace), Reason: t.kill.reason})
	}
	return out
}
