package wire

import (
	"strings"

	"github.com/meros-project/meros/offer"
)

// What a task is described by, as in offer.go.

func (c *codec) limit(v *offer.Limit) {
	o := c.open(2)
	text(c, &v.Name)
	signed(c, &v.Amount)
	c.shut(o)
}

func (c *codec) variable(v *offer.Variable) {
	o := c.open(2)
	text(c, &v.Name)
	text(c, &v.Value)
	c.shut(o)
}

// command leaves out of the array what many do not have: everything after the value. A short one has all its fields, because what is read
// may not need much more memory than it has bytes.
func (c *codec) command(v *offer.Command) {
	const released = 6
	fields := 7
	if c.enc && len(v.SecretVariables) == 0 {
		fields = released
		if len(v.Value) > 2 && !v.Shell && len(v.Arguments) == 0 && len(v.Environment) == 0 && v.User == "" && len(v.URIs) == 0 {
			fields = 1
		}
	}
	o := c.open(fields)
	text(c, &v.Value)
	if fields > 1 && (c.enc || c.left > 0) {
		c.flag(&v.Shell)
		list(c, &v.Arguments, text)
		list(c, &v.Environment, (*codec).variable)
		text(c, &v.User)
		list(c, &v.URIs, (*codec).uri)
		if fields > released {
			list(c, &v.SecretVariables, text)
		}
	}
	c.shut(o)
}

func (c *codec) uri(v *offer.URI) {
	const released = 5
	fields := 6
	if c.enc && v.HostRoot == "" {
		fields = released
	}
	o := c.open(fields)
	text(c, &v.Value)
	c.flag(&v.Extract)
	c.flag(&v.Executable)
	c.flag(&v.Cache)
	text(c, &v.OutputFile)
	if fields > released {
		text(c, &v.HostRoot)
	}
	c.shut(o)
}

func (c *codec) image(v *offer.Image) {
	o := c.open(2)
	text(c, &v.Reference)
	number(c, &v.Pull)
	c.shut(o)
}

func (c *codec) executor(v *offer.Executor) {
	const released = 13 // an executor without the later fields keeps the bytes that it always had
	fields := 15
	if c.enc && v.Function == "" && v.IdleTimeout == 0 {
		fields = released
	}
	o := c.open(fields)
	text(c, &v.ID)
	text(c, &v.Name)
	optional(c, &v.Command, (*codec).command)
	c.resources(&v.Resources)
	signed(c, &v.ShutdownGrace)
	c.blob(&v.Data)
	c.labels(&v.Labels)
	c.flag(&v.Default)
	optional(c, &v.Image, (*codec).image)
	number(c, &v.Network)
	list(c, &v.Volumes, (*codec).mount)
	c.flag(&v.EndWithLateTask)
	text(c, &v.Hostname)
	if fields > released {
		text(c, &v.Function)
		signed(c, &v.IdleTimeout)
	}
	c.shut(o)
}

// taskExecutor is an optional executor. Thousands of warm calls name the same worker, and share it.
func (c *codec) taskExecutor(v **offer.Executor) {
	switch {
	case c.enc && *v == nil:
		optional(c, v, (*codec).executor)
	case c.enc:
		if from := len(c.out.b); !c.wroteExecutor.again(c, *v, 1) {
			c.executor(*v)
			c.wroteExecutor.keep(c, *v, 1, from)
		}
	case !c.last.executor.again(c, v):
		at := c.at()
		optional(c, v, (*codec).executor)
		if *v != nil && (*v).Function != "" {
			c.last.executor.keep(c, *v, at)
		}
	}
}

// mount is a volume that is no resource.
func (c *codec) mount(v *offer.Volume) {
	const released = 6
	fields := 10
	if c.enc && v.Owner == "" && v.Mode == 0 && v.Persistent == "" && v.HostRoot == "" {
		fields = released
	}
	o := c.open(fields)
	text(c, &v.ContainerPath)
	c.flag(&v.ReadOnly)
	text(c, &v.HostPath)
	text(c, &v.SandboxPath)
	c.blob((*[]byte)(&v.Secret))
	text(c, &v.Shared)
	if fields > released {
		text(c, &v.Owner)
		number(c, &v.Mode)
		text(c, &v.Persistent)
		text(c, &v.HostRoot)
	}
	c.shut(o)
}

func (c *codec) secretRef(v *offer.SecretRef) {
	o := c.open(6)
	text(c, &v.Name)
	text(c, &v.Variable)
	text(c, &v.Path)
	text(c, &v.Owner)
	number(c, &v.Mode)
	text(c, &v.Ticket)
	c.shut(o)
}

func (c *codec) killPolicy(v *offer.KillPolicy) {
	o := c.open(3)
	signed(c, &v.Grace)
	c.flag(&v.WithinBudget)
	c.flag(&v.KeepRoom)
	c.shut(o)
}

func (c *codec) check(v *offer.Check) {
	o := c.open(8)
	number(c, &v.Kind)
	optional(c, &v.Command, (*codec).command)
	number(c, &v.Port)
	text(c, &v.Path)
	text(c, &v.Scheme)
	signed(c, &v.Delay)
	signed(c, &v.Interval)
	signed(c, &v.Timeout)
	c.shut(o)
}

func (c *codec) healthCheck(v *offer.HealthCheck) {
	o := c.open(3)
	c.check(&v.Check)
	signed(c, &v.Grace)
	signed(c, &v.Failures)
	c.shut(o)
}

func (c *codec) checkResult(v *offer.CheckResult) {
	o := c.open(5)
	number(c, &v.Kind)
	c.flag(&v.Known)
	signed(c, &v.ExitCode)
	signed(c, &v.Status)
	c.flag(&v.Succeeded)
	c.shut(o)
}

// task leaves out of the array what many do not have: everything after the command. One with a short id has all its fields, as a short
// command has.
func (c *codec) task(v *offer.Task) {
	const plain = 6
	fields := 40
	if c.enc && len(v.ID) > 5 && !furnished(v) {
		fields = plain
	}
	o := c.open(fields)
	text(c, &v.ID)
	text(c, &v.Name)
	text(c, &v.SlaveID)
	c.resources(&v.Resources)
	sharedList(c, &v.Limits, &c.wroteLimits, &c.last.limits, (*codec).limit)
	optional(c, &v.Command, (*codec).command)
	if fields > plain && (c.enc || c.left > 0) {
		c.furnishing(v)
		if !c.enc {
			dropGuards(v)
		}
	}
	c.shut(o)
}

// furnished tells whether a task has any of what furnishing lists.
func furnished(v *offer.Task) bool {
	return v.Function != "" || v.Executor != nil || len(v.Data) > 0 || v.Kill != (offer.KillPolicy{}) || v.MaxCompletion != 0 ||
		len(v.Labels) > 0 || v.Image != nil || v.Check != nil || v.Health != nil || v.Lease != 0 || v.Network != 0 ||
		len(v.Volumes) > 0 || v.Streams != nil || v.ShareCgroups || v.Hostname != "" || len(v.Ports) > 0 || v.Discovery != nil ||
		v.Priority != 0 || v.Gang != "" || v.Budget != (offer.Budget{}) || v.WorkingDir != "" || len(v.Rlimits) > 0 || v.ShmSize != 0 ||
		len(v.Secrets) > 0 || v.Resolver != nil || v.Endless || v.Files != nil || v.Warning != nil || v.StopSignal != 0 ||
		v.DiskIO != offer.DiskIO{} || v.Runner != "" || v.Principal != offer.PrincipalRef{}
}

func (c *codec) furnishing(v *offer.Task) {
	text(c, &v.Function)
	c.taskExecutor(&v.Executor)
	c.blob(&v.Data)
	c.killPolicy(&v.Kill)
	signed(c, &v.MaxCompletion)
	c.labels(&v.Labels)
	optional(c, &v.Image, (*codec).image)
	optional(c, &v.Check, (*codec).check)
	optional(c, &v.Health, (*codec).healthCheck)
	signed(c, &v.Lease)
	number(c, &v.Network)
	list(c, &v.Volumes, (*codec).mount)
	optional(c, &v.Streams, (*codec).streams)
	c.flag(&v.ShareCgroups)
	text(c, &v.Hostname)
	list(c, &v.Ports, (*codec).portMapping)
	optional(c, &v.Discovery, (*codec).discovery)
	signed(c, &v.Priority)
	text(c, &v.Gang)
	c.disruptionBudget(&v.Budget)
	text(c, &v.WorkingDir)
	list(c, &v.Rlimits, (*codec).rlimit)
	number(c, &v.ShmSize)
	list(c, &v.Secrets, (*codec).secretRef)
	optional(c, &v.Resolver, (*codec).resolver)
	c.flag(&v.Endless)
	optional(c, &v.Warning, (*codec).timeWarning)
	optional(c, &v.Files, (*codec).files)
	signed(c, &v.StopSignal)
	signed(c, &v.DiskIO.Bandwidth)
	signed(c, &v.DiskIO.IOPS)
	text(c, &v.Runner)
	text(c, &v.Principal.Name)
	text(c, &v.Principal.Ticket)
}

// dropGuards removes the invalid mount points that earlier releases appended to a task's volumes, so
// that nodes without one of its fields refused it. Slaves' journals still have them.
func dropGuards(t *offer.Task) {
	for n := len(t.Volumes); n > 0 && isGuard(t.Volumes[n-1]); n-- {
		t.Volumes = t.Volumes[:n-1]
		if n == 1 {
			t.Volumes = nil
		}
	}
}

func isGuard(v offer.Volume) bool {
	return strings.HasPrefix(v.ContainerPath, "this task ") && strings.HasSuffix(v.ContainerPath, ": upgrade the masters and slaves/")
}

func (c *codec) timeWarning(v *offer.TimeWarning) {
	o := c.open(2)
	c.signal(&v.Signal)
	signed(c, &v.Before)
	c.shut(o)
}

func (c *codec) signal(v *offer.Signal) {
	o := c.open(2)
	signed(c, &v.Number)
	c.flag(&v.All)
	c.shut(o)
}

func (c *codec) resolver(v *offer.Resolver) {
	o := c.open(2)
	list(c, &v.Hosts, (*codec).hostEntry)
	list(c, &v.Nameservers, text)
	c.shut(o)
}

func (c *codec) hostEntry(v *offer.HostEntry) {
	o := c.open(2)
	text(c, &v.Name)
	text(c, &v.Address)
	c.shut(o)
}

func (c *codec) rlimit(v *offer.Rlimit) {
	o := c.open(3)
	text(c, &v.Name)
	number(c, &v.Soft)
	number(c, &v.Hard)
	c.shut(o)
}

func (c *codec) discovery(v *offer.Discovery) {
	o := c.open(11)
	number(c, &v.Visibility)
	text(c, &v.Name)
	text(c, &v.Environment)
	text(c, &v.Location)
	text(c, &v.Version)
	list(c, &v.Ports, (*codec).discoveryPort)
	c.labels(&v.Labels)
	c.flag(&v.AwaitReady)
	signed(c, &v.MinUptime)
	signed(c, &v.StopDelay)
	number(c, &v.Access)
	c.shut(o)
}

func (c *codec) discoveryPort(v *offer.DiscoveryPort) {
	o := c.open(6)
	number(c, &v.Number)
	text(c, &v.Name)
	text(c, &v.Protocol)
	c.labels(&v.Labels)
	number(c, &v.VirtualPort)
	number(c, &v.ServicePort)
	c.shut(o)
}

func (c *codec) portMapping(v *offer.PortMapping) {
	o := c.open(3)
	number(c, &v.Host)
	number(c, &v.Container)
	c.flag(&v.UDP)
	c.shut(o)
}

func (c *codec) streams(v *offer.Streams) {
	o := c.open(4)
	c.flag(&v.Stdin)
	optional(c, &v.Terminal, (*codec).terminalSize)
	signed(c, &v.OutputBytes)
	signed(c, &v.OutputFiles)
	c.shut(o)
}

func (c *codec) terminalSize(v *offer.TerminalSize) {
	o := c.open(2)
	number(c, &v.Rows)
	number(c, &v.Columns)
	c.shut(o)
}

func (c *codec) tasks(v *[]offer.Task) { list(c, v, (*codec).task) }
