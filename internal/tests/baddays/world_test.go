package baddays

import (
	"fmt"
	"math"
	"time"
)

// Slave i is in zone i % zones.
const slaves, zones = 6, 3

// A world is the group /shop, and what happens once all its apps serve.
type world struct {
	seed   uint64
	apps   []appSpec
	cpus   [zones]float64 // of each slave in a zone; 0 for the default
	before []action       // the apps are created after these
	steps  []step
	tick   time.Duration // between two observations; defaults to a second
}

// Kinds of check. Marathon makes the first and the last.
const (
	marathonCheck  = "HTTP"
	slaveCheck     = "MESOS_HTTP"
	readinessCheck = "readiness"
)

// A constraint is one of Marathon's. The zero value is none.
type constraint struct{ field, operator, value string }

var (
	onePerHost = constraint{"hostname", "UNIQUE", ""}
	twoPerHost = constraint{"hostname", "MAX_PER", "2"}
	anyZones   = constraint{"zone", "GROUP_BY", ""}
	allZones   = constraint{"zone", "GROUP_BY", fmt.Sprint(zones)}
)

// An appSpec describes an app or a pod, and how its processes behave.
type appSpec struct {
	name       string
	pod        bool // it has a sidecar, a slaveCheck and no dependency
	instances  int
	dependsOn  string
	constraint constraint

	minimumCapacity, overCapacity float64
	check                         string // empty for none
	intervalSeconds               int

	warmup   time.Duration // until a process works
	lifetime time.Duration // about when a process exits by itself; zero for never
}

func (s appSpec) id() string { return "/shop/" + s.name }

func (s appSpec) minimum() int { return int(math.Ceil(float64(s.instances) * s.minimumCapacity)) }

// What the processes of a release do.
const (
	works   = "works"
	crashes = "crashes" // after a second
	hangs   = "hangs"   // it fails every check
)

// A release is one version of an app's program.
type release struct {
	number    int
	behaviour string
}

const (
	commandFormat  = "%s release %d %s"
	sidecarCommand = "sidecar"
)

type object = map[string]any

// definition returns the app as its owner's file has it.
func (a *app) definition() object {
	command := fmt.Sprintf(commandFormat, a.name, a.release.number, a.release.behaviour)
	health := object{"intervalSeconds": a.intervalSeconds, "timeoutSeconds": 2, "gracePeriodSeconds": 30,
		"maxConsecutiveFailures": 3}
	upgrade := object{"minimumHealthCapacity": a.minimumCapacity, "maximumOverCapacity": a.overCapacity}
	if a.rollsBackItself {
		upgrade["rollbackAfterSeconds"] = 90
	}
	if a.pod {
		return a.podDefinition(command, health, upgrade)
	}

	def := object{"id": a.id(), "cmd": command, "instances": a.instances, "cpus": 0.1, "mem": 32,
		"portDefinitions": []object{{"name": "http-api"}}, "upgradeStrategy": upgrade}
	switch a.check {
	case marathonCheck, slaveCheck:
		health["protocol"] = a.check
		def["healthChecks"] = []object{health}
	case readinessCheck:
		def["readinessChecks"] = []object{{"intervalSeconds": a.intervalSeconds, "timeoutSeconds": 2}}
	}
	if c := a.constraint; c.value != "" {
		def["constraints"] = [][]string{{c.field, c.operator, c.value}}
	} else if c.field != "" {
		def["constraints"] = [][]string{{c.field, c.operator}}
	}
	if a.dependsOn != "" {
		def["dependencies"] = []string{"/shop/" + a.dependsOn}
	}
	return def
}

func (a *app) podDefinition(command string, health, upgrade object) object {
	container := func(name, command string) object {
		return object{"name": name, "exec": object{"command": object{"shell": command}},
			"resources": object{"cpus": 0.1, "mem": 32}}
	}
	health["http"] = object{"endpoint": "http", "path": "/"}
	server := container("server", command)
	server["endpoints"] = []object{{"name": "http"}}
	server["healthCheck"] = health

	scheduling := object{"upgrade": upgrade}
	if c := a.constraint; c.field != "" {
		rule := object{"fieldName": c.field, "operator": c.operator, "value": c.value}
		scheduling["placement"] = object{"constraints": []object{rule}}
	}
	return object{"id": a.id(), "scaling": object{"instances": a.instances}, "scheduling": scheduling,
		"containers": []object{server, container("sidecar", sidecarCommand)}}
}
