package spec_test

import (
	"fmt"

	"github.com/meros-project/meros/framework/marathon/spec"
)

// An app on a bridged network, which its slave checks, and which loses its oldest instances first.
func ExampleApp() {
	app := spec.NewApp("/shop/web")
	app.Cmd = "serve"
	app.KillSelection = spec.OldestFirst                // instead of spec.YoungestFirst
	app.Networks = []spec.Network{{Mode: spec.Bridged}} // instead of spec.Host
	app.PortDefinitions = nil
	app.Container = &spec.Container{Type: "MESOS", PortMappings: []spec.Mapping{{ContainerPort: 8080, Protocol: "tcp"}}}
	app.HealthChecks = []spec.HealthCheck{{Protocol: spec.MesosHTTP, Path: "/health", PortIndex: new(0),
		GracePeriodSeconds: 60, IntervalSeconds: 10, TimeoutSeconds: 5, MaxConsecutiveFailures: 3}}
	fmt.Println(app.Validate())
	// Output: <nil>
}

// The protocol of a health check also says who makes it.
func ExampleHealthCheck() {
	fmt.Println("Marathon:", spec.HTTP, spec.HTTPS, spec.TCP)
	fmt.Println("the slave:", spec.MesosHTTP, spec.MesosTLS, spec.MesosTCP, spec.COMMAND)
	// Output:
	// Marathon: HTTP HTTPS TCP
	// the slave: MESOS_HTTP MESOS_HTTPS MESOS_TCP COMMAND
}

// What a definition may have at most.
func Example_limits() {
	fmt.Println("bytes of JSON:", spec.MaxBody)
	fmt.Println("bytes of an ID:", spec.MaxPath)
	fmt.Println("instances and ports of an app:", spec.MaxInstances, spec.MaxPorts)
	// Output:
	// bytes of JSON: 2097152
	// bytes of an ID: 200
	// instances and ports of an app: 100000 100
}
