package spec

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/fielderr"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// What an app may have at most.
const (
	MaxInstances = 100_000
	MaxPorts     = 100
	maxList      = 100      // of most other things
	maxText      = 64 << 10 // bytes of a command and the like
)

// singleInstance marks apps of which there must never be two instances.
const singleInstance = "MARATHON_SINGLE_INSTANCE_APP"

func (a *App) single() bool {
	value, labelled := a.Labels[singleInstance]
	return labelled && !strings.EqualFold(value, "false")
}

// Validate checks what an app says, field by field; nil if all of it is allowed.
func (a *App) Validate() *Error {
	var c checker
	c.run(a)
	c.resources(a)
	c.served(a)
	c.placement(a)
	c.strategy(a)
	c.health(a)
	c.container(a)
	if err := cmp.Or(a.ValidatePrivate(), c.invalid()); err != nil {
		return err
	}
	// What is left is what launcher and slave ask of every task.
	ports := slices.Repeat([]int{1}, len(a.Served())) // whatever they will be
	if err := offercheck.ValidateChecks(&offer.Task{Health: slaveHealth(a.HealthChecks, ports)}); err != nil {
		return Invalid("/healthChecks", "%v", err)
	}
	if err := offercheck.ValidateChecks(&offer.Task{Check: a.slaveCheck(ports)}); err != nil {
		return Invalid("/check", "%v", err)
	}
	t := a.Task("check", nil)
	if err := launchercore.ValidateTask(&t, core.Config{Roles: []string{cmp.Or(a.Role, "any")}}); err != nil {
		return Invalid("/", "%v", err)
	}
	return nil
}

// ValidateScale checks only the number of instances. It is for an accepted app or pod that is
// scaled, which must work even if the rest would be refused today.
func (a *App) ValidateScale() *Error {
	var c checker
	c.instances(a)
	return c.invalid()
}

func (c *checker) instances(a *App) {
	path := "/instances"
	if a.Pod != nil {
		path = "/scaling/instances"
	}
	c.need(a.Instances >= 0 && a.Instances <= MaxInstances, path, "is %d, must be 0 to %d", a.Instances, MaxInstances)
	c.need(!a.single() || a.Instances <= 1, path, "is %d, must be 0 or 1 for an app with the label %s", a.Instances, singleInstance)
}

// noZero checks text that becomes part of a command line or an environment.
func (c *checker) noZero(path, text string) {
	c.need(!strings.Contains(text, "\x00"), path, "contains a zero byte, which no command or variable can have")
}

func (c *checker) run(a *App) {
	image := a.image() != ""
	c.need(a.Cmd != "" || len(a.Args) > 0 || image, "/cmd", "is missing, must be set, or args or an image")
	c.need(len(a.Cmd) <= maxText, "/cmd", "has %d bytes, must have at most %d", len(a.Cmd), maxText)
	n := 0
	c.noZero("/cmd", a.Cmd)
	for _, key := range sortedKeys(a.Labels) {
		c.noZero("/labels/"+key, a.Labels[key])
	}
	for i, arg := range a.Args {
		c.noZero(fmt.Sprintf("/args/%d", i), arg)
		n += len(arg) + 1
	}
	c.need(n <= maxText, "/args", "has %d bytes, must have at most %d", n, maxText)
	c.need(len(a.Args) == 0 || a.Args[0] != "" || image, "/args/0", "is empty, must be a program")
	c.need(a.Executor == "" || a.Executor == "//cmd", "/executor", "is %s, must be empty or //cmd", fielderr.Clip(a.Executor))
	c.need(len(a.User) <= offer.MaxID && !strings.ContainsFunc(a.User, control), "/user", "is %s, must be the name of a user", fielderr.Clip(a.User))
	c.environment("/env", a.Env, a.Secrets)
	c.secrets("/secrets", a.Secrets)
	_, known := offer.ParseSignal(a.StopSignal)
	c.need(known || a.StopSignal == "", "/stopSignal", "is %s, must be a signal such as SIGQUIT, or a number from 1 to %d", fielderr.Clip(a.StopSignal), offer.MaxSignal)
	c.need(len(a.Labels) <= maxList*10, "/labels", "has %d, must have at most %d", len(a.Labels), maxList*10)
	for i := range a.Fetch {
		f := &a.Fetch[i]
		if err := offer.ValidateURIs([]offer.URI{f.task()}); err != nil {
			c.add(fmt.Sprintf("/fetch/%d/uri", i), "%v", err)
		}
	}
	c.need(len(a.Fetch) <= offer.MaxURIs, "/fetch", "has %d, must have at most %d", len(a.Fetch), offer.MaxURIs)
}

func control(r rune) bool { return r < ' ' || r == 0x7f }

func (c *checker) environment(path string, env map[string]Value, secrets map[string]Secret) {
	n := 0
	for _, name := range sortedKeys(env) {
		v := env[name]
		n += len(name) + len(v.Text) + 2
		c.need(name != "" && !strings.ContainsAny(name, "=\x00"), path+"/"+name, "is not a name, must have neither = nor a zero byte")
		c.noZero(path+"/"+name, v.Text)
		if v.Secret != "" {
			_, there := secrets[v.Secret]
			c.need(there, path+"/"+name+"/secret", "is %s, must be the name of one of secrets", fielderr.Clip(v.Secret))
		}
	}
	c.need(n <= 4*maxText, path, "has %d bytes, must have at most %d", n, 4*maxText)
}

func (c *checker) resources(a *App) {
	c.instances(a)
	c.need(a.CPUs+a.Mem > 0, "/cpus", "is 0 as is mem, must be more")
	c.need(a.GPUs >= 0 && a.GPUs <= 1000, "/gpus", "is %d, must be 0 to 1000", a.GPUs)
	c.need(!a.GPUShare || a.GPUs == 0, "/gpuShare", "is set together with gpus, must be one of them")
	for _, name := range sortedKeys(a.ResourceLimits) {
		limit, path := a.ResourceLimits[name], "/resourceLimits/"+name
		least := a.CPUs
		if name == "mem" {
			least = a.Mem
		}
		c.need(name == "cpus" || name == "mem", path, "is not known, must be cpus or mem")
		c.need(limit.Unlimited || limit.Amount >= least, path, "is %s, must be at least %s", limit.Amount, least)
	}
}

// Rules are the app's constraints as the launcher has them. The launcher refuses a task with one
// that a stored app still has but is no longer valid.
func (a *App) Rules() []core.Constraint { return rulesOf(a.Constraints) }

// PreferredRules are the app's preferences as the launcher has them.
func (a *App) PreferredRules() []core.Constraint {
	if len(a.Preferences) == 0 {
		return nil
	}
	return rulesOf(a.Preferences)
}

func rulesOf(written [][]string) []core.Constraint {
	out := make([]core.Constraint, len(written))
	for i, k := range written {
		var parts [3]string
		copy(parts[:], k)
		op, _ := core.ParseOperator(parts[1])
		out[i] = core.Constraint{Field: parts[0], Op: op, Value: parts[2]}
	}
	return out
}

func (c *checker) constraints(field string, written [][]string, most int, validate func(core.Constraint) error) {
	if len(written) > most {
		c.add(field, "has %d, must have at most %d", len(written), most)
		return
	}
	for i, rule := range rulesOf(written) {
		k, path := written[i], fmt.Sprintf("%s/%d", field, i)
		if len(k) != 2 && len(k) != 3 {
			c.add(path, "has %d parts, must have a field, an operator and perhaps a value", len(k))
		} else if _, err := core.ParseOperator(k[1]); err != nil {
			c.add(path+"/1", "is %s, must be UNIQUE, CLUSTER, GROUP_BY, LIKE, UNLIKE, MAX_PER or IS", fielderr.Clip(k[1]))
		} else if err := validate(rule); err != nil {
			c.add(path, "%v", err)
		}
	}
}

func (c *checker) placement(a *App) {
	c.constraints("/constraints", a.Constraints, core.MaxConstraints, core.Constraint.Validate)
	c.constraints("/preferences", a.Preferences, offer.MaxPreferences, core.Constraint.ValidatePreference)
	if a.Runner != "" {
		err := offercheck.ValidateRunner(a.Runner)
		c.need(err == nil, "/runner", "%v", err)
	}
	c.need(len(a.Dependencies) <= maxList, "/dependencies", "has %d, must have at most %d", len(a.Dependencies), maxList)
	c.need(!slices.Contains(a.Dependencies, a.ID), "/dependencies", "has the app itself, must have others")
	if a.Role != "" {
		if err := resource.ValidateRole(a.Role); err != nil {
			c.add("/role", "%v", err)
		}
	}
}

func (c *checker) strategy(a *App) {
	part := func(path string, v float64) { c.need(v >= 0 && v <= 1, path, "is %v, must be 0 to 1", v) }
	part("/upgradeStrategy/minimumHealthCapacity", a.UpgradeStrategy.MinimumHealthCapacity)
	part("/upgradeStrategy/maximumOverCapacity", a.UpgradeStrategy.MaximumOverCapacity)
	if a.single() {
		c.need(a.UpgradeStrategy.MinimumHealthCapacity == 0 && a.UpgradeStrategy.MaximumOverCapacity == 0, "/upgradeStrategy", "must be 0 and 0 for an app with the label %s", singleInstance)
	}
	c.seconds("/upgradeStrategy/rollbackAfterSeconds", a.UpgradeStrategy.RollbackAfterSeconds, 0, maxSeconds)
	if uptime := a.UpgradeStrategy.MinUptimeSeconds; uptime != nil {
		c.seconds("/upgradeStrategy/minUptimeSeconds", *uptime, 0, maxSeconds)
		deadline := a.UpgradeStrategy.RollbackAfterSeconds
		c.need(deadline == 0 || deadline > *uptime, "/upgradeStrategy/rollbackAfterSeconds", "is %d, must be more than minUptimeSeconds, which is %d", deadline, *uptime)
	}
	c.seconds("/backoffSeconds", a.BackoffSeconds, 0, maxSeconds)
	c.seconds("/maxLaunchDelaySeconds", a.MaxLaunchDelaySeconds, 0, maxSeconds)
	c.need(a.BackoffFactor >= 1 && a.BackoffFactor <= 100, "/backoffFactor", "is %v, must be 1 to 100", a.BackoffFactor)
	c.need(a.KillSelection == YoungestFirst || a.KillSelection == OldestFirst, "/killSelection", "is %s, must be %s or %s", fielderr.Clip(a.KillSelection), YoungestFirst, OldestFirst)
	if g := a.TaskKillGracePeriodSeconds; g != nil {
		c.seconds("/taskKillGracePeriodSeconds", *g, 0, maxSeconds)
	}
	c.lease(a)
	c.sharing(a)
	u := a.UnreachableStrategy
	c.seconds("/unreachableStrategy/inactiveAfterSeconds", u.InactiveAfterSeconds, 0, maxSeconds)
	c.need(u.ExpungeAfterSeconds >= u.InactiveAfterSeconds && u.ExpungeAfterSeconds <= maxSeconds, "/unreachableStrategy/expungeAfterSeconds",
		"is %d, must be at least inactiveAfterSeconds (%d) and at most %d", u.ExpungeAfterSeconds, u.InactiveAfterSeconds, maxSeconds)
}

func (c *checker) resident(a *App) {
	if !a.Resident() {
		return
	}
	c.need(a.UpgradeStrategy.MaximumOverCapacity == 0, "/upgradeStrategy/maximumOverCapacity", "is %v, must be 0 with persistent volumes",
		a.UpgradeStrategy.MaximumOverCapacity)
	c.need(len(a.AcceptedResourceRoles) == 0 || slices.Contains(a.AcceptedResourceRoles, "*"), "/acceptedResourceRoles",
		"is %q, must have * with persistent volumes: they are made of unreserved resources", a.AcceptedResourceRoles)
	c.need(a.Role != resource.AnyRole, "/role", "is *, must be another one with persistent volumes: resources cannot be reserved for * roles")
	c.need(a.UnreachableStrategy.Disabled, "/unreachableStrategy", "must be \"disabled\" with persistent volumes")
}

func (c *checker) container(a *App) {
	k := a.Container
	if k == nil {
		return
	}
	c.need(k.Type == "DOCKER" || k.Type == "MESOS", "/container/type", "is %s, must be DOCKER or MESOS", fielderr.Clip(k.Type))
	c.need(k.Type != "DOCKER" || k.Docker != nil && k.Docker.Image != "", "/container/docker/image", "is missing")
	if err := offercheck.ValidateImage(a.taskImage()); err != nil {
		c.add("/container/docker/image", "%v", err)
	}
	var volumes []offer.Volume
	c.resident(a)
	for i := range k.Volumes {
		v, path := &k.Volumes[i], fmt.Sprintf("/container/volumes/%d", i)
		if p := v.Persistent; p != nil {
			c.need(p.Type == "root", path+"/persistent/type", "is %s, must be root", fielderr.Clip(p.Type))
			c.need(p.OnLoss == "" || p.OnLoss == "restart" || p.OnLoss == "wait", path+"/persistent/onLoss", "is %s, must be restart or wait", fielderr.Clip(p.OnLoss))
			c.need(p.Size >= 1 && p.Size <= 1<<30, path+"/persistent/size", "is %d, must be 1 to %d MiB", p.Size, 1<<30)
			c.need(v.Mode == "RW" && v.HostPath == "" && v.Secret == "", path, "must have the mode RW, and neither hostPath nor secret, to be persistent")
			continue
		}
		if v.Secret != "" {
			_, there := a.Secrets[v.Secret]
			c.need(there, path+"/secret", "is %s, must be the name of one of secrets", fielderr.Clip(v.Secret))
		} else {
			c.need(v.Mode == "RW" || v.Mode == "RO", path+"/mode", "is %s, must be RW or RO", fielderr.Clip(v.Mode))
		}
		volumes = append(volumes, v.task("", []byte("secret")))
		if err := offercheck.ValidateContainer(nil, offer.NetworkHost, volumes); err != nil {
			c.add(path, "%v", err)
			return
		}
	}
}

func sortedKeys[T any](m map[string]T) []string { return slices.Sorted(maps.Keys(m)) }
