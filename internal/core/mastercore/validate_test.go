package mastercore

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/internal/testutil/taskcases"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// TestEachFaultOfATaskIsNamed changes a sound task in one place and expects the reason and the name of that place.
func TestEachFaultOfATaskIsNamed(t *testing.T) {
	f := newFleet(t, 1)
	f.subscribe()
	f.step(Received{Conn: 10, Message: f.home(0, 1)})
	c := f.core
	r := &acceptState{frameworkNum: 1, framework: c.frameworks.mut(1), slaveNum: 1, slave: c.slaves.mut(1), role: "*", left: resource.Must("cpus:4;mem:1024")}
	command := &offer.Command{Value: "true"}
	group := offer.LaunchGroup()
	custom := offer.Operation{Kind: offer.OperationLaunchGroup, Executor: &offer.Executor{ID: "x", Command: command}}
	for name, tc := range map[string]struct {
		change func(*offer.Task)
		group  *offer.Operation
		reason offer.Reason
		text   string
	}{
		"sound":             {change: func(*offer.Task) {}},
		"function":          {change: func(t *offer.Task) { t.Command, t.Function = nil, "work" }},
		"of a custom group": {change: func(t *offer.Task) { t.Command = nil }, group: &custom},
		"empty id":          {change: func(t *offer.Task) { t.ID = "" }, reason: offer.ReasonTaskInvalid, text: `id "": is empty`},
		"control character": {change: func(t *offer.Task) { t.ID = "a\nb" }, reason: offer.ReasonTaskInvalid, text: "control character"},
		"long id":           {change: func(t *offer.Task) { t.ID = offer.TaskID(strings.Repeat("x", 256)) }, reason: offer.ReasonTaskInvalid, text: "255"},
		"taken id":          {change: func(t *offer.Task) { t.ID = "task-000000" }, reason: offer.ReasonDuplicateID, text: "in use"},
		"other slave":       {change: func(t *offer.Task) { t.SlaveID = "s-9" }, reason: offer.ReasonTaskInvalid, text: "slave id"},
		"too large":         {change: func(t *offer.Task) { t.Data = make([]byte, 2<<20) }, reason: offer.ReasonTooLarge, text: "bytes"},
		"labels":            {change: func(t *offer.Task) { t.Labels = make([]resource.Label, 300) }, reason: offer.ReasonTooLarge, text: "labels"},
		"long name":         {change: func(t *offer.Task) { t.Name = strings.Repeat("x", 32<<10) }, reason: offer.ReasonTooLarge, text: "name, labels and discovery"},
		"long label": {change: func(t *offer.Task) { t.Labels = []resource.Label{{Key: "k", Value: strings.Repeat("x", 32<<10)}} }, reason: offer.ReasonTooLarge,
			text: "name, labels and discovery"},
		"negative time":       {change: func(t *offer.Task) { t.MaxCompletion = -time.Second }, reason: offer.ReasonTaskInvalid, text: "maxCompletion"},
		"health check":        {change: func(t *offer.Task) { t.Health = &offer.HealthCheck{Check: offer.Check{Kind: offer.CheckTCP, Port: 80}} }},
		"check without port":  {change: func(t *offer.Task) { t.Check = &offer.Check{Kind: offer.CheckTCP} }, reason: offer.ReasonTaskInvalid, text: "check.port 0: is not a port (allowed: 1 to 65535)"},
		"health, no command":  {change: func(t *offer.Task) { t.Health = &offer.HealthCheck{Check: offer.Check{Kind: offer.CheckCommand}} }, reason: offer.ReasonTaskInvalid, text: "health.command"},
		"short lease":         {change: func(t *offer.Task) { t.Lease = time.Second - 1 }, reason: offer.ReasonTaskInvalid, text: "lease 999.999999ms"},
		"long lease":          {change: func(t *offer.Task) { t.Lease = 13 * time.Hour }, reason: offer.ReasonTaskInvalid, text: "lease 13h0m0s"},
		"leased by a custom":  {change: func(t *offer.Task) { t.Command, t.Lease = nil, time.Minute }, group: &custom, reason: offer.ReasonTaskInvalid, text: "lease"},
		"leased":              {change: func(t *offer.Task) { t.Lease = time.Minute }},
		"empty command":       {change: func(t *offer.Task) { t.Command = &offer.Command{} }, reason: offer.ReasonTaskInvalid, text: "command"},
		"limit of disk":       {change: func(t *offer.Task) { t.Limits = []offer.Limit{{Name: "disk", Amount: 1}} }, reason: offer.ReasonTaskInvalid, text: "disk"},
		"limit below":         {change: func(t *offer.Task) { t.Limits = []offer.Limit{{Name: "cpus", Amount: 999}} }, reason: offer.ReasonTaskInvalid, text: "below"},
		"limit without bound": {change: func(t *offer.Task) { t.Limits = []offer.Limit{{Name: "cpus", Amount: -1}} }},
		"limit twice":         {change: func(t *offer.Task) { t.Limits = []offer.Limit{{Name: "cpus", Amount: -1}, {Name: "cpus", Amount: -1}} }, reason: offer.ReasonTaskInvalid, text: "twice"},
		"revocable and not": {change: func(t *offer.Task) {
			t.Resources = resource.Resources{{Name: "cpus", Scalar: 1}, {Name: "cpus", Scalar: 1, Revocable: true}}
		}, reason: offer.ReasonTaskInvalid, text: "revocable"},
		"streams":             {change: func(t *offer.Task) { t.Streams = &offer.Streams{OutputBytes: 1} }, reason: offer.ReasonTaskInvalid, text: "streams.outputBytes 1"},
		"streams of a member": {change: func(t *offer.Task) { t.Command, t.Streams = nil, &offer.Streams{} }, group: &custom, reason: offer.ReasonTaskInvalid, text: "uses the executor's"},
		"network":             {change: func(t *offer.Task) { t.Network = 9 }, reason: offer.ReasonTaskInvalid, text: "network: 9"},
		"volume":              {change: func(t *offer.Task) { t.Volumes = []offer.Volume{{ContainerPath: "a"}} }, reason: offer.ReasonTaskInvalid, text: "volumes[0].hostPath"},
		"network of a member": {change: func(t *offer.Task) { t.Command, t.Network = nil, offer.NetworkNone }, group: &custom, reason: offer.ReasonTaskInvalid, text: "uses the executor's"},
		"volume of an executor": {change: func(t *offer.Task) {
			t.Command, t.Executor = nil, &offer.Executor{ID: "x", Command: command, Volumes: []offer.Volume{{}}}
		}, reason: offer.ReasonTaskInvalid, text: "executor: volumes[0].containerPath"},
		"ports that are not its own": {change: func(t *offer.Task) {
			t.Network, t.Ports = offer.NetworkBridge, []offer.PortMapping{{Host: 80, Container: 80}}
		},
			reason: offer.ReasonTaskInvalid, text: "ports[0].host: 80 is not a port of the task"},
		"host name":             {change: func(t *offer.Task) { t.Hostname = "web-1.example.org" }},
		"bad host name":         {change: func(t *offer.Task) { t.Hostname = "web_1" }, reason: offer.ReasonTaskInvalid, text: `hostname "web_1": the label "web_1"`},
		"host name of a member": {change: func(t *offer.Task) { t.Command, t.Hostname = nil, "web" }, group: &custom, reason: offer.ReasonTaskInvalid, text: "uses the executor's"},
		"bad host name of an executor": {change: func(t *offer.Task) {
			t.Command, t.Executor = nil, &offer.Executor{ID: "x", Command: command, Hostname: "-"}
		}, reason: offer.ReasonTaskInvalid, text: `executor: hostname "-"`},
		"shares with nobody":          {change: func(t *offer.Task) { t.ShareCgroups = true }, reason: offer.ReasonTaskInvalid, text: "shareCgroups"},
		"shares with a group":         {change: func(t *offer.Task) { t.ShareCgroups = true }, group: &group},
		"shares in a custom executor": {change: func(t *offer.Task) { t.Command, t.ShareCgroups = nil, true }, group: &custom, reason: offer.ReasonTaskInvalid, text: "shareCgroups"},
		"built-in executor":           {change: func(t *offer.Task) { t.Command, t.Executor = nil, &offer.Executor{ID: "x", Default: true} }, reason: offer.ReasonTaskInvalid, text: "built-in"},
		"executor without id":         {change: func(t *offer.Task) { t.Command, t.Executor = nil, &offer.Executor{Command: command} }, reason: offer.ReasonTaskInvalid, text: "executor.id"},
		"executor, no command":        {change: func(t *offer.Task) { t.Command, t.Executor = nil, &offer.Executor{ID: "x"} }, reason: offer.ReasonTaskInvalid, text: "command"},
		"function as executor": {change: func(t *offer.Task) {
			t.Command, t.Executor = nil, &offer.Executor{ID: "x", Function: "work", IdleTimeout: 1}
		}},
		"executor with command and function": {change: func(t *offer.Task) {
			t.Command, t.Executor = nil, &offer.Executor{ID: "x", Command: command, Function: "work"}
		}, reason: offer.ReasonTaskInvalid, text: "executor: both command and function"},
		"executor idle timeout": {change: func(t *offer.Task) {
			t.Command, t.Executor = nil, &offer.Executor{ID: "x", Command: command, IdleTimeout: -1}
		}, reason: offer.ReasonTaskInvalid, text: "idle timeout -1ns"},
		"executor grace": {change: func(t *offer.Task) {
			t.Command, t.Executor = nil, &offer.Executor{ID: "x", Command: command, ShutdownGrace: -1}
		}, reason: offer.ReasonTaskInvalid, text: "grace"},
		"executor resources": {change: func(t *offer.Task) {
			t.Command, t.Executor = nil, &offer.Executor{ID: "x", Command: command, Resources: resource.Resources{{}}}
		}, reason: offer.ReasonTaskInvalid, text: "name"},
		"executor in a group":    {change: func(t *offer.Task) { t.Command, t.Executor = nil, &offer.Executor{ID: "x"} }, group: &group, reason: offer.ReasonTaskInvalid, text: "of its own"},
		"both in a custom group": {change: func(t *offer.Task) { t.Function = "work" }, group: &custom, reason: offer.ReasonTaskInvalid, text: "both"},
	} {
		task := offer.Task{ID: "new", Command: command, Resources: resource.Must("cpus:1;mem:64")}
		tc.change(&task)
		bad := c.validateTask(r, &task, offercheck.SizeOfTask(&task), tc.group)
		if tc.text == "" {
			require.Nil(t, bad, name)
			continue
		}
		require.NotNil(t, bad, name)
		require.Equal(t, tc.reason, bad.Reason, name)
		require.Contains(t, bad.Message, tc.text, name)
	}
}

// TestNoOperationLocksASlaveOut reserves and creates what is valid by itself, but makes a slave's description longer than one may register with.
func TestNoOperationLocksASlaveOut(t *testing.T) {
	reserved := resource.Reservation{Type: resource.Dynamic, Role: "db"}
	labels := reserved
	for i := range 17 {
		labels.Labels = append(labels.Labels, resource.Label{Key: string(rune('a' + i)), Value: strings.Repeat("x", 4000)})
	}
	var volumes resource.Resources
	for i := range 17 {
		volumes = append(volumes, resource.Resource{Name: "disk", Scalar: 1000, Reservations: []resource.Reservation{reserved},
			Volume: &resource.Volume{ID: string(rune('a' + i)), ContainerPath: strings.Repeat("x", 4000)}})
	}
	for name, op := range map[string]offer.Operation{
		"labels": offer.Reserve(resource.Resources{{Name: "cpus", Scalar: 1000, Reservations: []resource.Reservation{labels}}}),
		"paths":  offer.Create(volumes),
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, Config{})
			w.line("c1 register host-a cpus:4;mem:4096;disk:100(db)")
			w.line("c2 subscribe db roles=db")
			before := w.core.Describe()
			verb := message.VerbReserve
			if op.Kind == offer.OperationCreate {
				verb = message.VerbCreate
			}
			w.out.Reset()
			w.step(Called{Token: 1, Call: message.Operate{Verb: verb, Slave: "s-1", Resources: op.Resources}})
			require.Contains(t, w.out.String(), "answer TOO_LARGE")
			w.line("wait 1s")
			op.ID = "long"
			w.out.Reset()
			w.step(Received{Conn: w.conn("c2"), Message: &message.Accept{Last: true, Offers: []offer.OfferID{"o-1-2"}, Operations: []offer.Operation{op}}})
			require.Contains(t, w.out.String(), "operation long")
			require.Contains(t, w.out.String(), "TOO_LARGE")
			w.line("wait 10s")
			require.Equal(t, strings.ReplaceAll(before, "o-1-1", "o-1-3"), w.core.Describe())
		})
	}
}

func TestTaskCases(t *testing.T) {
	f := newFleet(t, 1)
	f.subscribe()
	f.step(Received{Conn: 10, Message: f.home(0, 1)})
	c := f.core
	taskcases.Run(t, func(task offer.Task) string {
		r := &acceptState{frameworkNum: 1, framework: c.frameworks.mut(1), slaveNum: 1, slave: c.slaves.mut(1), role: "*"}
		if bad := c.validateTask(r, &task, offercheck.SizeOfTask(&task), nil); bad != nil {
			return bad.Message
		}
		return ""
	})
}
