package spec

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/meros-project/meros/framework/internal/lenient"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/fielderr"
	"github.com/meros-project/meros/internal/core/appid"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A Pod is programs that run together: on one host, with its network, all of them or none.
type Pod struct {
	ID          string              `json:"id"`
	Labels      map[string]string   `json:"labels"`
	User        string              `json:"user,omitempty"`
	Role        string              `json:"role,omitempty"`
	Environment map[string]Value    `json:"environment"`
	Secrets     map[string]Secret   `json:"secrets,omitempty"`
	Containers  []PodContainer      `json:"containers"`
	Volumes     []PodVolume         `json:"volumes"`
	Networks    []Network           `json:"networks"`
	Access      offer.ServiceAccess `json:"access,omitzero"`
	Scaling     Scaling             `json:"scaling"`
	Scheduling  Scheduling          `json:"scheduling"`
	Version     Time                `json:"version"`
	parts       []*App              // one for each container: what it would be as an app of its own

	LeaseSeconds int          `json:"leaseSeconds,omitempty"` // as of an App, for every container
	Priority     int          `json:"priority,omitempty"`     // among the work of its role
	Preempt      bool         `json:"preempt,omitempty"`      // it may displace lower priorities
	DiskIO       offer.DiskIO `json:"diskIO,omitzero"`        // of each container
}

// Scaling is how many instances of a pod there are.
type Scaling struct {
	Kind      string `json:"kind"`
	Instances int    `json:"instances"`
}

// Scheduling is where instances of a pod run, and how they are replaced.
type Scheduling struct {
	Backoff struct {
		Backoff        int     `json:"backoff"`
		BackoffFactor  float64 `json:"backoffFactor"`
		MaxLaunchDelay int     `json:"maxLaunchDelay"`
	} `json:"backoff"`
	Upgrade             UpgradeStrategy `json:"upgrade"`
	Placement           Placement       `json:"placement"`
	KillSelection       string          `json:"killSelection"`
	UnreachableStrategy Unreachable     `json:"unreachableStrategy"`
}

// Placement says where instances may run.
type Placement struct {
	Constraints           []PodConstraint `json:"constraints"`
	AcceptedResourceRoles []string        `json:"acceptedResourceRoles"`
	Preferences           []PodConstraint `json:"preferences,omitempty"` // see App.Preferences
}

// A PodConstraint is a constraint as pods have it.
type PodConstraint struct {
	FieldName string `json:"fieldName"`
	Operator  string `json:"operator"`
	Value     string `json:"value,omitempty"`
}

// A PodVolume is a host directory, a persistent volume or a secret that containers may mount. With
// none of them set it is an empty directory that the containers of one instance share.
type PodVolume struct {
	Name       string      `json:"name"`
	Host       string      `json:"host,omitempty"`
	Persistent *Persistent `json:"persistent,omitempty"`
	Secret     string      `json:"secret,omitempty"` // the name of one of the pod's secrets
}

// A PodContainer is one of a pod's programs.
type PodContainer struct {
	ResourceLimits map[string]ResourceAmount `json:"resourceLimits,omitempty"`

	Name         string            `json:"name"`
	Exec         *Exec             `json:"exec,omitempty"`
	Resources    PodResources      `json:"resources"`
	Endpoints    []Endpoint        `json:"endpoints"`
	Image        *PodImage         `json:"image,omitempty"`
	Environment  map[string]Value  `json:"environment"`
	User         string            `json:"user,omitempty"`
	HealthCheck  *PodHealth        `json:"healthCheck,omitempty"`
	VolumeMounts []Mount           `json:"volumeMounts"`
	Artifacts    []Fetch           `json:"artifacts"`
	Labels       map[string]string `json:"labels"`
	Lifecycle    *Lifecycle        `json:"lifecycle,omitempty"`
	StopSignal   string            `json:"stopSignal,omitempty"`
}

// Exec is what a container runs: Shell, a line, or Argv, a program and its arguments.
type Exec struct {
	Command struct {
		Shell string   `json:"shell,omitempty"`
		Argv  []string `json:"argv,omitempty"`
	} `json:"command"`
}

// PodResources are those of one container.
type PodResources struct {
	CPUs resource.Scalar `json:"cpus"` // thousandths: resource.Units(2) is 2 cpus
	Mem  resource.Scalar `json:"mem"`  // thousandths of a MiB: resource.Units(256) is 256 MiB
	Disk resource.Scalar `json:"disk"` // like Mem
	GPUs int             `json:"gpus"`

	GPUShare bool `json:"gpuShare,omitempty"`
}

// An Endpoint is a port of a container.
type Endpoint struct {
	Name          string            `json:"name"`
	HostPort      int               `json:"hostPort"`                // 0: any
	ContainerPort int               `json:"containerPort,omitempty"` // with the network Bridged; 0: the host's
	ServicePort   int               `json:"servicePort,omitempty"`   // served on every slave; 0: none
	Protocol      []string          `json:"protocol"`
	Labels        map[string]string `json:"labels,omitempty"`
}

// A PodImage is what a container sees instead of its machine's files.
type PodImage struct {
	Kind      string `json:"kind"`
	ID        string `json:"id"`
	ForcePull bool   `json:"forcePull,omitempty"` // see Docker.ForcePullImage
}

// PodHealth is a container's health check, which its slave makes. Exactly one of HTTP, TCP and Exec is set.
type PodHealth struct {
	HTTP *struct {
		Endpoint string `json:"endpoint"`
		Path     string `json:"path"`
		Scheme   string `json:"scheme"`
	} `json:"http,omitempty"`
	TCP *struct {
		Endpoint string `json:"endpoint"`
	} `json:"tcp,omitempty"`
	Exec                   *Exec `json:"exec,omitempty"`
	GracePeriodSeconds     int   `json:"gracePeriodSeconds"`
	IntervalSeconds        int   `json:"intervalSeconds"`
	TimeoutSeconds         int   `json:"timeoutSeconds"`
	MaxConsecutiveFailures int   `json:"maxConsecutiveFailures"`
	DelaySeconds           int   `json:"delaySeconds"`
}

// A Mount is where a container sees one of the pod's volumes.
type Mount struct {
	Name      string `json:"name"`
	MountPath string `json:"mountPath"`
	ReadOnly  bool   `json:"readOnly"`
}

// Lifecycle is how a container ends.
type Lifecycle struct {
	KillGracePeriodSeconds int `json:"killGracePeriodSeconds"`
}

// Pod reads a pod. The id is the one given, or with "" the one in the body; if both are there they must be the same. What comes back has the Pod,
// and everything that pods and apps have in common.
func (r *Reader) Pod(id string, body []byte) (*App, *Error) { return r.pod(id, "/", body) }

func (r *Reader) pod(id, group string, body []byte) (*App, *Error) {
	c := checker{reader: r}
	o, ok := c.open(body)
	if !ok {
		return nil, c.malformed()
	}
	p := &Pod{}
	o.id("id", &p.ID, group)
	if id != "" && p.ID != "" && p.ID != id {
		o.add("/id", "is %s, must be %s as in the address", p.ID, id)
	}
	o.pod(p)
	o.close()
	if err := c.malformed(); err != nil {
		return nil, err
	}
	a := p.app()
	if len(p.parts) > 1 && slices.ContainsFunc(p.parts, (*App).apart) {
		if err := r.Ignore("/networks", "containers do not share localhost: one with a containerPort has its own network"); err != nil {
			return nil, err
		}
	}
	return a, p.validate(a)
}

func (o *object) pod(p *Pod) {
	p.Labels, p.Environment, p.Containers, p.Volumes, p.Networks = map[string]string{}, map[string]Value{}, []PodContainer{}, []PodVolume{}, []Network{{Mode: "host"}}
	o.labels("labels", &p.Labels)
	o.text("user", &p.User)
	o.text("role", &p.Role)
	o.access(&p.Access)
	o.integer("leaseSeconds", &p.LeaseSeconds)
	o.integer("priority", &p.Priority)
	o.flag("preempt", &p.Preempt)
	o.diskIO(&p.DiskIO)
	if o.networks(&p.Networks, podOnBridge) && p.Networks[0].Mode == ownAddress {
		p.Networks[0].Mode = Bridged
	}
	o.environment("environment", &p.Environment)
	o.secrets(&p.Secrets)
	o.objects("containers", func(o *object) { p.Containers = append(p.Containers, o.podContainer(p.bridged())) })
	o.objects("volumes", func(o *object) {
		var v PodVolume
		o.text("name", &v.Name)
		o.directory("host", &v.Host)
		o.text("secret", &v.Secret)
		o.child("persistent", func(o *object) { v.Persistent = o.persistent() })
		p.Volumes = append(p.Volumes, v)
	})
	p.Scaling = Scaling{Kind: "fixed", Instances: 1}
	o.child("scaling", func(o *object) {
		o.lower("kind", &p.Scaling.Kind)
		o.integer("instances", &p.Scaling.Instances)
	})
	s := &p.Scheduling
	s.Backoff.Backoff, s.Backoff.BackoffFactor, s.Backoff.MaxLaunchDelay = 1, 1.15, 300
	s.Upgrade, s.KillSelection = UpgradeStrategy{MinimumHealthCapacity: 1, MaximumOverCapacity: 1}, YoungestFirst
	if p.VolumeOwner() >= 0 {
		s.Upgrade, s.UnreachableStrategy = UpgradeStrategy{MinimumHealthCapacity: 0.5}, Unreachable{Disabled: true}
	}
	s.Placement = Placement{Constraints: []PodConstraint{}, AcceptedResourceRoles: []string{}}
	o.child("scheduling", func(o *object) {
		o.child("backoff", func(o *object) {
			o.integer("backoff", &s.Backoff.Backoff)
			o.number("backoffFactor", &s.Backoff.BackoffFactor)
			o.integer("maxLaunchDelay", &s.Backoff.MaxLaunchDelay)
		})
		o.upgrade("upgrade", &s.Upgrade)
		o.child("placement", func(o *object) {
			o.podConstraints("constraints", &s.Placement.Constraints)
			o.podConstraints("preferences", &s.Placement.Preferences)
			o.texts("acceptedResourceRoles", &s.Placement.AcceptedResourceRoles)
		})
		o.upper("killSelection", &s.KillSelection)
		o.unreachable(&s.UnreachableStrategy)
	})
	o.ignore("version")
	o.noEffect("executorResources", "a pod has no executor here, and gets only the resources of its containers")
}

func (o *object) podConstraints(name string, to *[]PodConstraint) {
	o.objects(name, func(o *object) {
		var k PodConstraint
		o.text("fieldName", &k.FieldName)
		o.text("operator", &k.Operator)
		read(o, "value", (*lenient.Text)(&k.Value), "a string")
		*to = append(*to, k)
	})
}

// words returns the constraint as apps have it.
func (k PodConstraint) words() []string {
	if k.Value == "" {
		return []string{k.FieldName, k.Operator}
	}
	return []string{k.FieldName, k.Operator, k.Value}
}

func (p *Pod) bridged() bool { return len(p.Networks) > 0 && p.Networks[0].Mode == Bridged }

func (o *object) podContainer(bridged bool) PodContainer {
	k := PodContainer{Resources: PodResources{CPUs: 100, Mem: 32_000}, Endpoints: []Endpoint{}, Environment: map[string]Value{}, VolumeMounts: []Mount{}, Artifacts: []Fetch{},
		Labels: map[string]string{}}
	o.text("name", &k.Name)
	o.child("exec", func(o *object) { k.Exec = o.exec() })
	o.child("resources", func(o *object) {
		o.amount("cpus", &k.Resources.CPUs)
		o.amount("mem", &k.Resources.Mem)
		o.amount("disk", &k.Resources.Disk)
		o.integer("gpus", &k.Resources.GPUs)
		o.flag("gpuShare", &k.Resources.GPUShare)
	})
	o.limits(&k.ResourceLimits)
	o.objects("endpoints", func(o *object) {
		e := Endpoint{Protocol: []string{"tcp"}}
		o.text("name", &e.Name)
		o.integer("hostPort", &e.HostPort)
		o.integer("servicePort", &e.ServicePort)
		o.texts("protocol", &e.Protocol)
		o.labels("labels", &e.Labels)
		for n := range e.Protocol {
			e.Protocol[n] = strings.ToLower(e.Protocol[n])
		}
		if o.integer("containerPort", &e.ContainerPort) && !bridged {
			if e.ContainerPort != 0 && e.ContainerPort != e.HostPort {
				o.ignored(o.path+"/containerPort", "is not allowed with the network host, unless it equals hostPort")
			}
			e.ContainerPort = 0
		}
		k.Endpoints = append(k.Endpoints, e)
	})
	o.child("image", func(o *object) {
		k.Image = &PodImage{Kind: "DOCKER"}
		o.upper("kind", &k.Image.Kind)
		o.text("id", &k.Image.ID)
		o.flag("forcePull", &k.Image.ForcePull)
		o.noEffect("labels", "an image is chosen by its id alone")
	})
	o.environment("environment", &k.Environment)
	o.text("user", &k.User)
	o.child("healthCheck", func(o *object) { k.HealthCheck = o.podHealth() })
	o.objects("volumeMounts", func(o *object) {
		var m Mount
		o.text("name", &m.Name)
		o.directory("mountPath", &m.MountPath)
		o.flag("readOnly", &m.ReadOnly)
		k.VolumeMounts = append(k.VolumeMounts, m)
	})
	o.objects("artifacts", func(o *object) { k.Artifacts = append(k.Artifacts, o.artifact()) })
	o.labels("labels", &k.Labels)
	o.text("stopSignal", &k.StopSignal)
	o.child("lifecycle", func(o *object) {
		k.Lifecycle = &Lifecycle{KillGracePeriodSeconds: 3}
		o.integer("killGracePeriodSeconds", &k.Lifecycle.KillGracePeriodSeconds)
	})
	return k
}

func (o *object) exec() *Exec {
	e := &Exec{}
	o.child("command", func(o *object) {
		o.text("shell", &e.Command.Shell)
		o.texts("argv", &e.Command.Argv)
	})
	o.noEffect("overrideEntrypoint", "shell replaces an image's entry point, and argv is passed to it")
	return e
}

func (o *object) podHealth() *PodHealth {
	h := &PodHealth{GracePeriodSeconds: 300, IntervalSeconds: 60, TimeoutSeconds: 20, MaxConsecutiveFailures: 3, DelaySeconds: 2}
	o.checkFields("http", o.fields["http"], "endpoint", "path", "scheme")
	o.checkFields("tcp", o.fields["tcp"], "endpoint")
	read(o, "http", &h.HTTP, "an object with endpoint, path and scheme")
	read(o, "tcp", &h.TCP, "an object with endpoint")
	o.child("exec", func(o *object) { h.Exec = o.exec() })
	o.integer("gracePeriodSeconds", &h.GracePeriodSeconds)
	o.integer("intervalSeconds", &h.IntervalSeconds)
	o.integer("timeoutSeconds", &h.TimeoutSeconds)
	o.integer("maxConsecutiveFailures", &h.MaxConsecutiveFailures)
	o.integer("delaySeconds", &h.DelaySeconds)
	return h
}

// app is what the pod has in common with apps, and its containers as apps of their own.
func (p *Pod) app() *App {
	a, s := NewApp(p.ID), &p.Scheduling
	a.Pod, a.Instances, a.Labels, a.PortDefinitions = p, p.Scaling.Instances, p.Labels, []Port{}
	a.BackoffSeconds, a.BackoffFactor, a.MaxLaunchDelaySeconds = s.Backoff.Backoff, s.Backoff.BackoffFactor, s.Backoff.MaxLaunchDelay
	a.UpgradeStrategy, a.KillSelection, a.UnreachableStrategy = s.Upgrade, s.KillSelection, s.UnreachableStrategy
	a.AcceptedResourceRoles, a.Secrets, a.Role, a.Access = s.Placement.AcceptedResourceRoles, p.Secrets, p.Role, p.Access
	a.LeaseSeconds = p.LeaseSeconds
	a.Priority, a.Preempt = p.Priority, p.Preempt
	a.DiskIO = p.DiskIO
	for _, k := range s.Placement.Constraints {
		a.Constraints = append(a.Constraints, k.words())
	}
	for _, k := range s.Placement.Preferences {
		a.Preferences = append(a.Preferences, k.words())
	}
	p.parts = nil
	held := p.heldMounts()
	for i := range p.Containers {
		p.parts = append(p.parts, p.part(&p.Containers[i], held))
	}
	return a
}

// transport returns the endpoint's protocols as an app's port has them. The original takes any
// name, such as http, and everything but udp runs over TCP.
func (e *Endpoint) transport() string {
	udp := slices.Contains(e.Protocol, "udp")
	tcp := slices.ContainsFunc(e.Protocol, func(name string) bool { return name != "udp" })
	switch {
	case udp && tcp:
		return "udp,tcp"
	case udp:
		return "udp"
	}
	return "tcp"
}

// podPaths translates the fields of an app to those of the container that it stands for.
var podPaths = strings.NewReplacer("/portDefinitions", "/endpoints", "/container/portMappings", "/endpoints", "/container/volumes", "/volumeMounts",
	"/containerPath", "/mountPath", "/container/docker/image", "/image/id", "/healthChecks/0", "/healthCheck", "/fetch", "/artifacts", "/env/", "/environment/")

// part is a container as an app of its own.
func (p *Pod) part(k *PodContainer, held []Mount) *App {
	a := NewApp(p.ID)
	a.User, a.PortDefinitions, a.RequirePorts, a.Secrets, a.Access = p.User, []Port{}, true, p.Secrets, p.Access
	a.LeaseSeconds = p.LeaseSeconds
	a.Priority, a.Preempt = p.Priority, p.Preempt
	a.DiskIO = p.DiskIO
	if k.User != "" {
		a.User = k.User
	}
	if k.Exec != nil {
		a.Cmd, a.Args = k.Exec.Command.Shell, k.Exec.Command.Argv
	}
	for _, from := range []map[string]Value{p.Environment, k.Environment} {
		for name, v := range from { // a map again
			a.Env[name] = v
		}
	}
	maps.Copy(a.Labels, p.Labels)
	maps.Copy(a.Labels, k.Labels)
	a.CPUs, a.Mem, a.Disk, a.GPUs = k.Resources.CPUs, k.Resources.Mem, k.Resources.Disk, k.Resources.GPUs
	a.GPUShare, a.ResourceLimits = k.Resources.GPUShare, k.ResourceLimits
	a.Fetch, a.StopSignal = k.Artifacts, k.StopSignal
	c := &Container{Type: "MESOS", Volumes: p.volumesOf(k, held)}
	for _, e := range k.Endpoints {
		protocol := e.transport()
		a.endpointPorts = append(a.endpointPorts, e.ServicePort)
		if p.bridged() {
			a.Networks = p.Networks
			c.PortMappings = append(c.PortMappings, Mapping{ContainerPort: e.ContainerPort, HostPort: e.HostPort, Protocol: protocol, Name: e.Name, Labels: e.Labels})
		} else {
			a.PortDefinitions = append(a.PortDefinitions, Port{Port: e.HostPort, Protocol: protocol, Name: e.Name, Labels: e.Labels})
		}
	}
	if k.Image != nil {
		c.Docker = &Docker{Image: k.Image.ID, ForcePullImage: k.Image.ForcePull}
	}
	a.Container = c
	// The pod's own settings count. These only let a container with volumes, or of a single instance, be valid.
	a.UpgradeStrategy = UpgradeStrategy{}
	a.UnreachableStrategy.Disabled = a.Resident()
	if k.Lifecycle != nil {
		a.TaskKillGracePeriodSeconds = &k.Lifecycle.KillGracePeriodSeconds
	}
	if h := k.HealthCheck; h != nil {
		a.HealthChecks = []HealthCheck{h.check(a)}
	}
	return a
}

func (h *PodHealth) check(a *App) HealthCheck {
	out := HealthCheck{GracePeriodSeconds: h.GracePeriodSeconds, IntervalSeconds: h.IntervalSeconds, TimeoutSeconds: h.TimeoutSeconds,
		MaxConsecutiveFailures: h.MaxConsecutiveFailures, DelaySeconds: h.DelaySeconds}
	endpoint := func(name string) { out.PortIndex = new(a.PortNamed(name)) }
	switch {
	case h.HTTP != nil:
		out.Protocol, out.Path = MesosHTTP, h.HTTP.Path
		if strings.EqualFold(h.HTTP.Scheme, "https") {
			out.Protocol = MesosTLS
		}
		endpoint(h.HTTP.Endpoint)
	case h.TCP != nil:
		out.Protocol = MesosTCP
		endpoint(h.TCP.Endpoint)
	case h.Exec != nil:
		out.Protocol, out.Command = COMMAND, &Command{Value: h.Exec.Command.Shell}
	}
	return out
}

func (p *Pod) validate(a *App) *Error {
	var c checker
	c.need(len(p.Containers) >= 1 && len(p.Containers) <= maxList, "/containers", "has %d, must have 1 to %d", len(p.Containers), maxList)
	c.need(p.Scaling.Kind == "fixed", "/scaling/kind", "is %s, must be fixed", fielderr.Clip(p.Scaling.Kind))
	c.instances(a)
	c.podVolumes(p)
	c.placement(a)
	c.strategy(a)
	c.resident(a)
	if err := c.invalid(); err != nil {
		return err
	}
	names, served := map[string]bool{}, map[int]bool{}
	for i, part := range p.parts {
		path, k := fmt.Sprintf("/containers/%d", i), &p.Containers[i]
		if err := offer.ValidateID("name", k.Name); err != nil || len(k.Name) > 32 || names[k.Name] || appid.CheckName(k.Name) != "" {
			return Invalid(path+"/name", "is %s, must be 1 to 32 small letters, digits and dashes, and must not repeat", fielderr.Clip(k.Name))
		}
		names[k.Name] = true
		for n, e := range k.Endpoints {
			if e.ServicePort < 0 || e.ServicePort > math.MaxUint16 || e.ServicePort != 0 && served[e.ServicePort] {
				return Invalid(fmt.Sprintf("%s/endpoints/%d/servicePort", path, n), "is %d, must be 1 to 65535 and must not repeat, or 0 for none", e.ServicePort)
			}
			served[e.ServicePort] = true
		}
		if err := part.Validate(); err != nil {
			for n := range err.Details {
				detail := &err.Details[n]
				detail.Path = podPaths.Replace(detail.Path)
				if strings.HasPrefix(detail.Path, "/endpoints/") && strings.HasSuffix(detail.Path, "/port") {
					detail.Path = strings.TrimSuffix(detail.Path, "port") + "hostPort"
				}
			}
			return err.In(path)
		}
	}
	return nil
}

// Lead returns the index of the container that must be placed before the others, or -1 if all are
// placed together. It is the one with persistent volumes, or else the first if a constraint compares
// the pod's instances with each other.
func (p *Pod) Lead() int {
	compares := func(k PodConstraint) bool {
		op, _ := core.ParseOperator(k.Operator)
		return op == core.Unique || op == core.GroupBy || op == core.MaxPer || op == core.Cluster && k.Value == ""
	}
	owner := p.VolumeOwner()
	if owner < 0 && slices.ContainsFunc(p.Scheduling.Placement.Constraints, compares) {
		return 0
	}
	return owner
}

// Parts are the pod's containers, each as it would be as an app of its own, in their order.
func (p *Pod) Parts() []*App { return p.parts }

// Versioned is the app as of a version.
func (a *App) Versioned(at Time, info VersionInfo) *App {
	out := *a
	out.Version, out.VersionInfo = at, info
	if a.Pod != nil {
		pod := *a.Pod
		pod.Version, out.Pod = at, &pod
	}
	return &out
}

func (p *Pod) config() []byte {
	c := *p
	c.Scaling.Instances, c.Version = 0, 0
	c.Volumes = slices.Clone(p.Volumes)
	for i, v := range c.Volumes {
		c.Volumes[i].Persistent = v.Persistent.withoutOnLoss()
	}
	b, err := json.Marshal(&c)
	if err != nil {
		panic(err) // all of it was read from JSON
	}
	return b
}
