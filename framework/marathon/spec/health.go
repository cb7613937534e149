package spec

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/fielderr"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
)

// The protocols of health checks. The framework makes the first three, the slave the others.
const (
	HTTP      = "HTTP"
	HTTPS     = "HTTPS"
	TCP       = "TCP"
	COMMAND   = "COMMAND"
	MesosHTTP = "MESOS_HTTP"
	MesosTLS  = "MESOS_HTTPS"
	MesosTCP  = "MESOS_TCP"
)

// A HealthCheck tells good instances from bad ones, which are killed.
type HealthCheck struct {
	Protocol               string   `json:"protocol"`
	Path                   string   `json:"path,omitempty"`
	PortIndex              *int     `json:"portIndex,omitempty"`
	Port                   *int     `json:"port,omitempty"`
	Command                *Command `json:"command,omitempty"`
	GracePeriodSeconds     int      `json:"gracePeriodSeconds"`
	IntervalSeconds        int      `json:"intervalSeconds"`
	TimeoutSeconds         int      `json:"timeoutSeconds"`
	MaxConsecutiveFailures int      `json:"maxConsecutiveFailures"`
	DelaySeconds           int      `json:"delaySeconds"`
	IgnoreHTTP1xx          bool     `json:"ignoreHttp1xx"`
}

// A Command is a line for the shell.
type Command struct {
	Value string `json:"value"`
}

// BySlave reports whether the slave makes the check.
func (h *HealthCheck) BySlave() bool {
	return h.Protocol != HTTP && h.Protocol != HTTPS && h.Protocol != TCP
}

// A Check looks at an instance and has no consequences; the slave makes it. Exactly one of HTTP, TCP and Exec is set.
type Check struct {
	HTTP            *CheckPort `json:"http,omitempty"`
	TCP             *CheckPort `json:"tcp,omitempty"`
	Exec            *CheckExec `json:"exec,omitempty"`
	IntervalSeconds int        `json:"intervalSeconds"`
	TimeoutSeconds  int        `json:"timeoutSeconds"`
	DelaySeconds    int        `json:"delaySeconds"`
}

// A CheckPort is where a Check looks.
type CheckPort struct {
	PortIndex *int   `json:"portIndex,omitempty"`
	Port      *int   `json:"port,omitempty"`
	Path      string `json:"path,omitempty"`
	Scheme    string `json:"scheme,omitempty"`
}

// A CheckExec is the command of a Check.
type CheckExec struct {
	Command struct {
		Shell string `json:"shell"`
	} `json:"command"`
}

// A ReadinessCheck tells in a deployment when a new instance may take over.
type ReadinessCheck struct {
	Name                    string `json:"name"`
	Protocol                string `json:"protocol"`
	Path                    string `json:"path"`
	PortName                string `json:"portName"`
	IntervalSeconds         int    `json:"intervalSeconds"`
	TimeoutSeconds          int    `json:"timeoutSeconds"`
	HTTPStatusCodesForReady []int  `json:"httpStatusCodesForReady"`
	PreserveLastResponse    bool   `json:"preserveLastResponse"`
}

var (
	defaultHealthCheck = HealthCheck{Protocol: HTTP, GracePeriodSeconds: 300, IntervalSeconds: 60, TimeoutSeconds: 20, MaxConsecutiveFailures: 3, DelaySeconds: 15}
	defaultCheck       = Check{IntervalSeconds: 60, TimeoutSeconds: 20, DelaySeconds: 15}
)

func (o *object) optional(name string, to **int) {
	var n int
	if o.integer(name, &n) {
		*to = &n
	}
}

func (o *object) healthChecks(to *[]HealthCheck) {
	out := []HealthCheck{}
	if o.objects("healthChecks", func(o *object) { out = append(out, o.healthCheck()) }) {
		*to = out
	}
}

func (o *object) healthCheck() HealthCheck {
	h := defaultHealthCheck
	o.upper("protocol", &h.Protocol)
	o.urlPath(&h.Path)
	o.optional("portIndex", &h.PortIndex)
	o.optional("port", &h.Port)
	o.child("command", func(o *object) { h.Command = &Command{}; o.text("value", &h.Command.Value) })
	o.integer("gracePeriodSeconds", &h.GracePeriodSeconds)
	o.integer("intervalSeconds", &h.IntervalSeconds)
	o.integer("timeoutSeconds", &h.TimeoutSeconds)
	o.integer("maxConsecutiveFailures", &h.MaxConsecutiveFailures)
	o.integer("delaySeconds", &h.DelaySeconds)
	o.flag("ignoreHttp1xx", &h.IgnoreHTTP1xx)
	o.ignore("ipProtocol")
	if h.Path == "" && (h.Protocol == HTTP || h.Protocol == HTTPS || h.Protocol == MesosHTTP || h.Protocol == MesosTLS) {
		h.Path = "/"
	}
	if h.PortIndex == nil && h.Port == nil && h.Protocol != COMMAND {
		h.PortIndex = new(int)
	}
	return h
}

func (o *object) check() *Check {
	c := new(defaultCheck)
	port := func(to **CheckPort) func(*object) {
		return func(o *object) {
			p := &CheckPort{}
			o.optional("portIndex", &p.PortIndex)
			o.optional("port", &p.Port)
			o.text("path", &p.Path)
			o.text("scheme", &p.Scheme)
			if p.PortIndex == nil && p.Port == nil {
				p.PortIndex = new(int)
			}
			*to = p
		}
	}
	o.child("http", port(&c.HTTP))
	o.child("tcp", port(&c.TCP))
	o.child("exec", func(o *object) {
		c.Exec = &CheckExec{}
		o.child("command", func(o *object) { o.text("shell", &c.Exec.Command.Shell) })
	})
	o.integer("intervalSeconds", &c.IntervalSeconds)
	o.integer("timeoutSeconds", &c.TimeoutSeconds)
	o.integer("delaySeconds", &c.DelaySeconds)
	return c
}

func (o *object) readiness(to *[]ReadinessCheck) {
	out := []ReadinessCheck{}
	if o.objects("readinessChecks", func(o *object) {
		r := ReadinessCheck{Name: "readinessCheck", Protocol: HTTP, Path: "/", PortName: "http-api", IntervalSeconds: 30, TimeoutSeconds: 10,
			HTTPStatusCodesForReady: []int{200}}
		o.text("name", &r.Name)
		o.upper("protocol", &r.Protocol)
		o.urlPath(&r.Path)
		o.text("portName", &r.PortName)
		o.integer("intervalSeconds", &r.IntervalSeconds)
		o.integer("timeoutSeconds", &r.TimeoutSeconds)
		o.integers("httpStatusCodesForReady", &r.HTTPStatusCodesForReady)
		o.flag("preserveLastResponse", &r.PreserveLastResponse)
		out = append(out, r)
	}) {
		*to = out
	}
}

// effective is a duration as the offer package has it, where 0 stands for a default and less for none.
func effective(seconds int) time.Duration {
	if seconds == 0 {
		return -1
	}
	return time.Duration(seconds) * time.Second
}

// ReadinessPort is the port that a readiness check asks, of an instance with these ports; 0 if it
// has no such port.
func (a *App) ReadinessPort(r *ReadinessCheck, ports []int) int {
	return portOf(new(a.PortNamed(r.PortName)), nil, ports)
}

// portOf is where a check looks, of an instance with these ports; 0 if it has no such port.
func portOf(index, port *int, ports []int) int {
	switch {
	case port != nil:
		return *port
	case index != nil && *index < len(ports):
		return ports[*index]
	}
	return 0
}

// slaveHealth is the health check that the slave makes; nil if there is none.
func slaveHealth(checks []HealthCheck, ports []int) *offer.HealthCheck {
	for i := range checks {
		h := &checks[i]
		if !h.BySlave() {
			continue
		}
		c := offer.Check{Port: uint16(portOf(h.PortIndex, h.Port, ports)), Delay: effective(h.DelaySeconds), Interval: time.Duration(h.IntervalSeconds) * time.Second,
			Timeout: time.Duration(h.TimeoutSeconds) * time.Second}
		switch h.Protocol {
		case COMMAND:
			c.Kind, c.Port, c.Command = offer.CheckCommand, 0, &offer.Command{Value: h.Command.Value, Shell: true}
		case MesosTCP:
			c.Kind = offer.CheckTCP
		default:
			c.Kind, c.Path, c.Scheme = offer.CheckHTTP, h.Path, "http"
			if h.Protocol == MesosTLS {
				c.Scheme = "https"
			}
		}
		return &offer.HealthCheck{Check: c, Grace: effective(h.GracePeriodSeconds), Failures: max(h.MaxConsecutiveFailures, 1)}
	}
	return nil
}

func (c *Check) task(ports []int) *offer.Check {
	if c == nil {
		return nil
	}
	out := &offer.Check{Delay: effective(c.DelaySeconds), Interval: time.Duration(c.IntervalSeconds) * time.Second, Timeout: time.Duration(c.TimeoutSeconds) * time.Second}
	switch {
	case c.Exec != nil:
		out.Kind, out.Command = offer.CheckCommand, &offer.Command{Value: c.Exec.Command.Shell, Shell: true}
	case c.TCP != nil:
		out.Kind, out.Port = offer.CheckTCP, uint16(portOf(c.TCP.PortIndex, c.TCP.Port, ports))
	default:
		out.Kind, out.Port, out.Path, out.Scheme = offer.CheckHTTP, uint16(portOf(c.HTTP.PortIndex, c.HTTP.Port, ports)), c.HTTP.Path, strings.ToLower(c.HTTP.Scheme)
	}
	return out
}

// maxSeconds bounds every time: a year.
const maxSeconds = 365 * 24 * 3600

func (c *checker) seconds(path string, n, least, most int) {
	c.need(n >= least && n <= most, path, "is %d, must be %d to %d seconds", n, least, most)
}

// where checks the port of a check.
func (c *checker) where(path string, index, port *int, ports int) {
	if port != nil {
		c.need(*port >= 1 && *port <= math.MaxUint16, path+"/port", "is %d, must be 1 to 65535", *port)
	} else if index != nil {
		c.need(*index >= 0 && *index < ports, path+"/portIndex", "is %d, must be that of one of the %d ports", *index, ports)
	}
}

func (c *checker) health(a *App) {
	bySlave := 0
	c.need(len(a.HealthChecks) <= maxList, "/healthChecks", "has %d, must have at most %d", len(a.HealthChecks), maxList)
	for i := range a.HealthChecks {
		h, path := &a.HealthChecks[i], fmt.Sprintf("/healthChecks/%d", i)
		switch h.Protocol {
		case HTTP, HTTPS, TCP, MesosHTTP, MesosTLS, MesosTCP:
			c.where(path, h.PortIndex, h.Port, len(a.Served()))
			c.need(h.Command == nil, path+"/command", "is set, must only be for %s", COMMAND)
		case COMMAND:
			c.need(h.Command != nil && h.Command.Value != "", path+"/command/value", "is missing")
			if h.Command != nil {
				c.noZero(path+"/command/value", h.Command.Value)
			}
		default:
			c.add(path+"/protocol", "is %s, must be HTTP, HTTPS, TCP, COMMAND, MESOS_HTTP, MESOS_HTTPS or MESOS_TCP", fielderr.Clip(h.Protocol))
			continue
		}
		c.seconds(path+"/gracePeriodSeconds", h.GracePeriodSeconds, 0, maxSeconds)
		c.seconds(path+"/intervalSeconds", h.IntervalSeconds, 1, 24*3600)
		c.seconds(path+"/timeoutSeconds", h.TimeoutSeconds, 1, 300)
		c.seconds(path+"/delaySeconds", h.DelaySeconds, 0, 24*3600)
		c.need(h.MaxConsecutiveFailures >= 0 && h.MaxConsecutiveFailures <= offer.MaxFailures, path+"/maxConsecutiveFailures", "is %d, must be 0 to %d",
			h.MaxConsecutiveFailures, offer.MaxFailures)
		c.path(path+"/path", h.Path)
		if h.BySlave() {
			bySlave++
		}
	}
	c.need(bySlave <= 1, "/healthChecks", "has %d of COMMAND and MESOS_*, must have at most one", bySlave)
	c.need(len(a.ReadinessChecks) <= 1, "/readinessChecks", "has %d, must have at most one", len(a.ReadinessChecks))
	for i := range a.ReadinessChecks {
		c.ready(a, &a.ReadinessChecks[i], fmt.Sprintf("/readinessChecks/%d", i))
	}
	if k := a.Check; k != nil {
		kinds := 0
		for _, p := range []*CheckPort{k.HTTP, k.TCP} {
			if p != nil {
				kinds++
				c.where("/check", p.PortIndex, p.Port, len(a.Served()))
			}
		}
		if k.Exec != nil {
			kinds++
			c.noZero("/check/exec/command/shell", k.Exec.Command.Shell)
		}
		c.need(kinds == 1, "/check", "has %d of http, tcp and exec, must have exactly one", kinds)
	}
}

func (c *checker) path(path, value string) {
	h := offer.HealthCheck{Check: offer.Check{Kind: offer.CheckHTTP, Port: 1, Path: value}}
	if err := offercheck.ValidateChecks(&offer.Task{Health: &h}); err != nil {
		c.add(path, "%v", err)
	}
}

func (c *checker) ready(a *App, r *ReadinessCheck, path string) {
	c.need(r.Protocol == HTTP || r.Protocol == HTTPS, path+"/protocol", "is %s, must be HTTP or HTTPS", fielderr.Clip(r.Protocol))
	c.need(a.PortNamed(r.PortName) >= 0, path+"/portName", "is %s, must be the name of one of portDefinitions", fielderr.Clip(r.PortName))
	c.seconds(path+"/intervalSeconds", r.IntervalSeconds, 1, 24*3600)
	c.need(r.TimeoutSeconds >= 1 && r.TimeoutSeconds < r.IntervalSeconds, path+"/timeoutSeconds", "is %d, must be at least 1 and less than intervalSeconds (%d); the default is 10",
		r.TimeoutSeconds, r.IntervalSeconds)
	c.need(len(r.HTTPStatusCodesForReady) >= 1 && len(r.HTTPStatusCodesForReady) <= maxList, path+"/httpStatusCodesForReady", "has %d, must have 1 to %d",
		len(r.HTTPStatusCodesForReady), maxList)
	c.path(path+"/path", r.Path)
}

// PortNamed is the index of the port with a name; -1 if there is none.
func (a *App) PortNamed(name string) int {
	return slices.IndexFunc(a.Served(), func(p Port) bool { return p.Name == name })
}
