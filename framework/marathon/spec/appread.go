package spec

import (
	"maps"
	"slices"
	"strings"

	"github.com/meros-project/meros/framework/internal/lenient"
	"github.com/meros-project/meros/internal/base/fielderr"
	"github.com/meros-project/meros/internal/core/appid"
	"github.com/meros-project/meros/offer/resource"
)

// A Change is what a client sent about an app.
type Change struct {
	App *App
	// Rollback is set when the body is nothing but a version to go back to, and perhaps an id.
	Rollback Time
}

// App applies JSON to a copy of base: what is not there stays. The id is that of base if it has one, else the body's, made absolute in group.
func (r *Reader) App(base *App, group string, body []byte) (Change, *Error) {
	c := checker{reader: r}
	o, ok := c.open(body)
	if !ok {
		return Change{}, c.malformed()
	}
	if base.ID != "" && o.hasOnly("version") {
		var v Time
		read(&o, "version", &v, versionForm)
		return Change{Rollback: v}, c.malformed()
	}
	if v := o.staleVersion(base); v != 0 {
		return Change{}, Invalid("/version", "is %s, must stand alone to roll back, or be left out to change other fields", v)
	}

	a := o.app(base, group)
	o.close()
	if err := c.malformed(); err != nil {
		return Change{}, err
	}
	onlyScaled := base.Version != 0 && a.SameConfig(base) && slices.Equal(a.OnLoss(), base.OnLoss())
	if onlyScaled { // it was accepted, perhaps under other rules
		return Change{App: a}, a.ValidateScale()
	}
	return Change{App: a}, a.Validate()
}

const versionForm = "a version, such as 2015-09-30T09:09:17.614Z"

// staleVersion returns the version of a partial update that may have been meant as a rollback, or 0.
// A definition that was read from Marathon has the current version, or a versionInfo.
func (o *object) staleVersion(base *App) (v Time) {
	_ = v.UnmarshalJSON(o.fields["version"]) // anything but a time is ignored
	if base.Version == 0 || v == base.Version || o.has("versionInfo") {
		return 0
	}
	return v
}

func (o *object) constraints(name, example string, to *[][]string) {
	var all [][]lenient.Text
	if read(o, name, &all, "a list of lists of strings, such as "+example) {
		*to = make([][]string, len(all))
		for i := range all {
			(*to)[i] = plain(all[i])
		}
	}
}

// app reads an app's fields.
func (o *object) app(base *App, group string) *App {
	a := *base
	upgrade, unreachable := o.has("upgradeStrategy"), o.has("unreachableStrategy")
	o.id("id", &a.ID, group)
	var cmd string
	var args []string
	o.text("cmd", &cmd)
	hasArgs := o.texts("args", &args)
	switch {
	case cmd != "" && len(args) > 0:
		o.add(o.path+"/args", "is set together with cmd, must be one of them")
	case cmd != "" || len(args) > 0:
		a.Cmd, a.Args = cmd, args
	case hasArgs:
		a.Args = nil
	}
	o.text("user", &a.User)
	o.environment("env", &a.Env)
	o.integer("instances", &a.Instances)
	o.amount("cpus", &a.CPUs)
	o.amount("mem", &a.Mem)
	o.amount("disk", &a.Disk)
	o.integer("gpus", &a.GPUs)
	o.flag("gpuShare", &a.GPUShare)
	o.text("executor", &a.Executor)
	o.constraints("constraints", `[["hostname","UNIQUE"]]`, &a.Constraints)
	o.constraints("preferences", `[["disk","IS","ssd"]]`, &a.Preferences)
	o.text("runner", &a.Runner)
	o.fetch(&a.Fetch)
	o.flag("requirePorts", &a.RequirePorts)
	o.wiring(&a)
	o.access(&a.Access)
	o.integer("backoffSeconds", &a.BackoffSeconds)
	o.number("backoffFactor", &a.BackoffFactor)
	o.integer("maxLaunchDelaySeconds", &a.MaxLaunchDelaySeconds)
	o.healthChecks(&a.HealthChecks)
	o.mapCheckedPorts(&a)
	o.child("check", func(o *object) { a.Check = o.check() })
	o.readiness(&a.ReadinessChecks)
	if o.texts("dependencies", &a.Dependencies) {
		a.Dependencies = o.absolute("dependencies", a.Dependencies, appid.Parent(a.ID))
	}
	o.upgrade("upgradeStrategy", &a.UpgradeStrategy)
	o.labels("labels", &a.Labels)
	o.texts("acceptedResourceRoles", &a.AcceptedResourceRoles)
	o.text("stopSignal", &a.StopSignal)
	o.secrets(&a.Secrets)
	var grace int
	if o.integer("taskKillGracePeriodSeconds", &grace) {
		a.TaskKillGracePeriodSeconds = &grace
	}
	o.unreachable(&a.UnreachableStrategy)
	o.integer("leaseSeconds", &a.LeaseSeconds)
	o.integer("priority", &a.Priority)
	o.flag("preempt", &a.Preempt)
	o.diskIO(&a.DiskIO)
	o.upper("killSelection", &a.KillSelection)
	o.text("role", &a.Role)
	o.text("principal", &a.Principal)
	o.limits(&a.ResourceLimits)
	var tty bool
	if o.flag("tty", &tty) && tty {
		o.add(o.path+"/tty", "is true, must be false: slaves have no terminals")
	}
	if a.Resident() && !base.Resident() {
		if !upgrade {
			a.UpgradeStrategy = UpgradeStrategy{MinimumHealthCapacity: 0.5}
		}
		if !unreachable {
			a.UnreachableStrategy = Unreachable{Disabled: true}
		}
	}
	// Said to clients, without effect since Marathon 1.5, or only for custom executors.
	o.ignore("version", "versionInfo", "tasksStaged", "tasksRunning", "tasksHealthy", "tasksUnhealthy", "deployments", "tasks", "readinessCheckResults",
		"tasksAvailable", "versionAvailable", "lastTaskFailure", "taskStats", "storeUrls", "residency", "executorResources")

	out := a.WithAccess(a.Access)
	out.markDeliberate(func(field string) bool { return slices.Contains(o.given, field) })
	return out
}

// id reads an id; what is known already is not changed by it.
func (o *object) id(name string, to *string, group string) {
	var id string
	if !o.text(name, &id) && *to == "" {
		o.add(o.path+"/"+name, "is missing")
		return
	}
	if *to != "" {
		return
	}
	full, err := appid.Canonical(id, group)
	switch {
	case err != nil:
		o.add(o.path+"/"+name, "%v", err)
	case full == "/":
		o.add(o.path+"/"+name, "is the root, must have a name")
	}
	*to = full
}

// absolute makes ids absolute.
func (o *object) absolute(name string, ids []string, group string) []string {
	out := make([]string, 0, len(ids))
	for _, id := range ids {
		full, err := appid.Canonical(id, group)
		if err != nil {
			o.add(o.path+"/"+name, "%v", err)
			continue
		}
		out = append(out, full)
	}
	return out
}

// artifact reads one of an app's "fetch" or of a container's "artifacts".
func (o *object) artifact() Fetch {
	f := Fetch{Extract: true}
	o.text("uri", &f.URI)
	o.flag("extract", &f.Extract)
	o.flag("executable", &f.Executable)
	o.flag("cache", &f.Cache)
	o.text("destPath", &f.DestPath)
	return f
}

func (o *object) fetch(to *[]Fetch) {
	var uris []string
	old := o.texts("uris", &uris)
	var out []Fetch
	if o.objects("fetch", func(o *object) {
		out = append(out, o.artifact())
	}) && (len(out) > 0 || !old) {
		if old && len(uris) > 0 && !slices.EqualFunc(uris, out, func(u string, f Fetch) bool { return u == f.URI }) { // as they are shown
			o.add(o.path+"/uris", "is set together with fetch, must be one of them")
		}
		*to = append([]Fetch{}, out...)
		return
	}
	if old {
		*to = []Fetch{}
		for _, u := range uris {
			*to = append(*to, Fetch{URI: u, Extract: true})
		}
	}
}

func (o *object) container() (c *Container, network string) {
	c = &Container{Type: "DOCKER", Volumes: []Volume{}}
	o.upper("type", &c.Type)
	o.child("docker", func(o *object) { c.Docker, network, c.PortMappings = o.docker() })
	o.objects("volumes", func(o *object) {
		var v Volume
		o.directory("containerPath", &v.ContainerPath)
		o.directory("hostPath", &v.HostPath)
		o.upper("mode", &v.Mode)
		o.text("secret", &v.Secret)
		o.child("persistent", func(o *object) { v.Persistent = o.persistent() })
		if _, there := o.take("external"); there {
			o.add(o.path+"/external", "is set, must not be: volumes are directories of the host, persistent ones or secrets")
		}
		c.Volumes = append(c.Volumes, v)
	})
	o.mappings(&c.PortMappings)
	if raw, there := o.take("linuxInfo"); there {
		o.add(o.path+"/linuxInfo", "is %s, must not be set: it is configured on the slaves", shown(raw))
	}
	return c, network
}

func (o *object) limits(to *map[string]ResourceAmount) {
	o.child("resourceLimits", func(o *object) {
		*to = map[string]ResourceAmount{}
		for _, name := range slices.Sorted(maps.Keys(o.fields)) {
			var limit ResourceAmount
			if read(o, name, &limit, `"unlimited" or a number from 0.001 to `+resource.MaxScalar.String()) {
				(*to)[name] = limit
			}
		}
	})
}

func (o *object) persistent() *Persistent {
	p := &Persistent{Type: "root"}
	o.integer("size", &p.Size)
	o.lower("type", &p.Type)
	o.lower("onLoss", &p.OnLoss)
	var constraints [][]string
	if read(o, "constraints", &constraints, "a list") && len(constraints) > 0 {
		o.add(o.path+"/constraints", "has %d, must have none: volumes are on the disk of the slave's work directory", len(constraints))
	}
	return p
}

func (o *object) upgrade(name string, to *UpgradeStrategy) {
	o.child(name, func(o *object) {
		s := UpgradeStrategy{MinimumHealthCapacity: 1, MaximumOverCapacity: 1}
		o.number("minimumHealthCapacity", &s.MinimumHealthCapacity)
		o.number("maximumOverCapacity", &s.MaximumOverCapacity)
		o.integer("rollbackAfterSeconds", &s.RollbackAfterSeconds)
		if uptime := 0; o.integer("minUptimeSeconds", &uptime) {
			s.MinUptimeSeconds = &uptime
		}
		*to = s
	})
}

func (o *object) unreachable(to *Unreachable) {
	var word string
	if raw := o.fields["unreachableStrategy"]; len(raw) > 0 && raw[0] == '"' {
		o.text("unreachableStrategy", &word)
		if !strings.EqualFold(word, "disabled") {
			o.add(o.path+"/unreachableStrategy", "is %s, must be an object or \"disabled\"", fielderr.Clip(word))
		}
		*to = Unreachable{Disabled: true}
		return
	}
	o.child("unreachableStrategy", func(o *object) {
		var u Unreachable
		o.integer("inactiveAfterSeconds", &u.InactiveAfterSeconds)
		o.integer("expungeAfterSeconds", &u.ExpungeAfterSeconds)
		*to = u
	})
}
