package spec

import (
	"cmp"
	"slices"
	"strings"

	"github.com/meros-project/meros/offer"
)

// WithAccess returns a copy of the app or pod with another Access. Marathon cannot reach a private
// instance, so its HTTP and TCP health checks become the slave's.
func (a *App) WithAccess(access offer.ServiceAccess) *App {
	out := *a
	out.Access = access
	if a.Pod != nil {
		pod := *a.Pod
		pod.Access, pod.parts, out.Pod = access, nil, &pod
		for _, part := range a.Pod.parts {
			pod.parts = append(pod.parts, part.WithAccess(access))
		}
	}
	out.HealthChecks = slices.Clone(a.HealthChecks)
	for i := range out.HealthChecks {
		if h := &out.HealthChecks[i]; access.Private() && !h.BySlave() {
			h.Protocol, h.DelaySeconds = "MESOS_"+h.Protocol, 0
			h.MaxConsecutiveFailures = cmp.Or(h.MaxConsecutiveFailures, offer.MaxFailures) // a slave has no "never"
		}
	}
	return &out
}

// HasPorts reports whether the app has a port, or the pod an endpoint.
func (a *App) HasPorts() bool { return len(a.declaredPorts()) > 0 }

// slaveCheck returns the check whose results the slave reports. That of a private app is its
// readiness check, if it has one.
func (a *App) slaveCheck(ports []int) *offer.Check {
	if !a.Access.Private() || len(a.ReadinessChecks) == 0 {
		return a.Check.task(ports)
	}
	r := &a.ReadinessChecks[0]
	at := &CheckPort{PortIndex: new(a.PortNamed(r.PortName)), Path: r.Path, Scheme: strings.ToLower(r.Protocol)}
	return (&Check{HTTP: at, IntervalSeconds: r.IntervalSeconds, TimeoutSeconds: r.TimeoutSeconds}).task(ports)
}

func (o *object) access(to *offer.ServiceAccess) {
	read(o, "access", to, "anyone, cluster or tenant")
}

// ValidatePrivate checks that a slave can run all checks of a private app.
func (a *App) ValidatePrivate() *Error {
	var c checker
	if a.Access.Private() {
		c.need(len(a.HealthChecks) <= 1, "/healthChecks", "has %d, must have at most one with the access %v", len(a.HealthChecks), a.Access)
		c.need(a.Check == nil || len(a.ReadinessChecks) == 0, "/check", "is set together with readinessChecks, must be one of them with the access %v", a.Access)
	}
	return c.invalid()
}
