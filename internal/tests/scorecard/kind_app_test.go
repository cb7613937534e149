package scorecard

import (
	"strconv"

	"github.com/meros-project/meros/framework/marathon"
)

// Marathon probes an app with the protocol HTTP itself. The slave probes one with MESOS_HTTP.
func init() {
	for _, protocol := range []string{"HTTP", "MESOS_HTTP"} {
		addKind(kind{name: protocol, base: true, groups: true, subject: "/" + serviceName, start: func(w *world) func() {
			return func() { submitApp(w, protocol) }
		}})
	}
}

func submitApp(w *world, protocol string) {
	r := w.request
	app := r.app(serviceName, protocol)
	if r.zoned {
		app["constraints"] = [][]string{{"zone", "GROUP_BY", strconv.Itoa(zones)}}
	}

	var file []object
	if r.unrelated != "" {
		app["dependencies"] = []string{"/base"}
		file = []object{appDefinition("base", "v1", 1, "HTTP"), appDefinition("other", r.unrelated, 1, "HTTP")}
	}
	for _, name := range r.neighbours {
		file = append(file, r.app(name, protocol))
	}
	w.askMarathon(marathon.PutAll, "", append(file, app))
}

func (r request) app(name, protocol string) object {
	app := appDefinition(name, r.version, r.instances, protocol)
	app["cpus"] = r.cpus
	if r.rollbackAfter > 0 {
		app["upgradeStrategy"] = object{"rollbackAfterSeconds": r.rollbackAfter}
	}
	return app
}

// releaseNeighbours gives each neighbour a deployment of its own, and leaves it out of later requests.
func (w *world) releaseNeighbours(version string) {
	r := w.request
	r.version = version
	for _, name := range r.neighbours {
		w.askMarathon(marathon.Put, "/"+name, r.app(name, w.kind.name))
	}
	w.request.neighbours = nil
}
