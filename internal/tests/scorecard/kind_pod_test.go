package scorecard

import (
	"strconv"

	"github.com/meros-project/meros/framework/marathon"
)

// A pod has the server and a sidecar.
func init() {
	addKind(kind{name: "pod", base: true, subject: "/" + serviceName, start: func(w *world) func() {
		return func() { submitPod(w) }
	}})
}

func submitPod(w *world) {
	r := w.request
	server := podContainer("main", command(serviceName, r.version), r.cpus)
	server["endpoints"] = []object{{"name": "web", "hostPort": 0}}
	server["healthCheck"] = object{"http": object{"endpoint": "web", "path": "/"}}

	pod := object{
		"id":         "/" + serviceName,
		"containers": []object{server, podContainer("side", sidecarCommand, 0.1)},
		"scaling":    object{"kind": "fixed", "instances": r.instances},
	}
	if r.zoned {
		byZone := object{"fieldName": "zone", "operator": "GROUP_BY", "value": strconv.Itoa(zones)}
		pod["scheduling"] = object{"placement": object{"constraints": []object{byZone}}}
	}
	w.askMarathon(marathon.PutPod, "/"+serviceName, pod)
}

func podContainer(name, shell string, cpus float64) object {
	return object{"name": name, "exec": object{"command": object{"shell": shell}}, "resources": object{"cpus": cpus, "mem": 64}}
}
