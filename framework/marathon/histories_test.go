package marathon_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/marathon"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/testutil/histories"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func TestHistories(t *testing.T) {
	histories.Run(t, func(t testing.TB, cfg frameworktest.Config, play func(*frameworktest.Cluster, histories.Subject)) {
		d := &database{t: t, pod: cfg.Seed%4 == 3}
		cfg.Checks = d.checkBySlave
		d.c = frameworktest.New(t, cfg)
		d.start()
		d.supervise()
		d.c.Run(10 * time.Second)
		play(d.c, d)
	})
}

// A database is an app or a pod of a Marathon with default settings and its store in the cluster.
type database struct {
	t         testing.TB
	c         *frameworktest.Cluster
	pod       bool
	process   *frameworktest.Framework
	m         *marathon.Marathon
	starts    uint64
	restartAt time.Time // zero unless it was killed
}

func (d *database) start() {
	d.starts++
	m, err := marathon.New(marathon.Config{Store: store.InCluster(), Core: marathontypes.Config{Seed: d.starts}, Probe: d.probe,
		Framework: framework.Config{Name: "marathon", Roles: roles, StandBy: true}})
	require.NoError(d.t, err)
	d.m, d.restartAt = m, time.Time{}
	if d.process == nil {
		d.process = d.c.Start(m.FrameworkConfig(), m)
	} else {
		d.process.Restart(m)
	}
}

func (d *database) supervise() {
	d.c.After(time.Second, d.supervise)
	err, _ := d.process.Ended()
	switch killed := !d.restartAt.IsZero(); {
	case killed && d.c.Now().Before(d.restartAt):
	case killed, errors.Is(err, &offer.Refusal{Reason: offer.ReasonFrameworkConflict}):
		d.start()
	}
}

func (d *database) Kill(downtime time.Duration) {
	d.process.Kill()
	d.restartAt = d.c.Now().Add(downtime)
}

// ask repeats a request until its outcome is known.
func (d *database) ask(verb marathontypes.Verb, id, body string) (result marathon.Result, err error) {
	var asked *marathon.Marathon
	answered := false
	d.c.Until(10*time.Minute, func() bool {
		if answered || asked == d.m || !d.restartAt.IsZero() {
			return answered
		}
		asked = d.m
		d.m.Do(marathon.Request{Do: verb, ID: id, Body: []byte(body), Force: verb != marathon.Cancel}, func(r marathon.Result, bad error) {
			if e, is := errors.AsType[*marathon.Error](bad); is && e.Status >= 500 {
				asked = nil
				return
			}
			result, err, answered = r, bad, true
		})
		return answered
	})
	return result, err
}

func (d *database) define(s histories.Spec) (marathontypes.Verb, string) {
	verb, body := marathon.Put, `{"id": "/db", "role": "db", "instances": %d, "cmd": "serve %d", "cpus": 0.1, "mem": 32,
		"container": {"type": "MESOS", "volumes": [{"containerPath": "data", "mode": "RW", "persistent": {"size": %d, "onLoss": "wait"}}]}%s}`
	preference := `, "preferences": [["rack", "IS", %q]]`
	if d.pod {
		verb, body = marathon.PutPod, `{"id": "/db", "role": "db", "scaling": {"kind": "fixed", "instances": %d},
			"containers": [{"name": "main", "exec": {"command": {"shell": "serve %d"}}, "resources": {"cpus": 0.1, "mem": 32},
				"volumeMounts": [{"name": "data", "mountPath": "data"}]}],
			"volumes": [{"name": "data", "persistent": {"size": %d}}]%s}`
		preference = `, "scheduling": {"placement": {"preferences": [{"fieldName": "rack", "operator": "IS", "value": %q}]}}`
	}
	var placement string
	if s.Rack != "" {
		placement = fmt.Sprintf(preference, s.Rack)
	}
	return verb, fmt.Sprintf(body, s.Instances, s.Revision, s.Size, placement)
}

func (d *database) Apply(s histories.Spec) {
	verb, body := d.define(s)
	if d.pod {
		if _, err := d.ask(marathon.CreatePod, "", body); err == nil {
			return
		}
	}
	if _, err := d.ask(verb, "/db", body); err != nil {
		d.t.Fatalf("apply: %v", err)
	}
}

func (d *database) Delete() {
	verb := marathon.Delete
	if d.pod {
		verb = marathon.DeletePod
	}
	_, _ = d.ask(verb, "/db", "") // a repetition is refused
}

func (d *database) Restart(histories.Spec) { _, _ = d.ask(marathon.Restart, "/db", "") } // a pod refuses it

func (d *database) RollBack(to histories.Spec) {
	for _, deployment := range d.m.Deployments() {
		_, _ = d.ask(marathon.Cancel, deployment.ID, "") // it may have finished
	}
	d.Apply(to)
}

func (d *database) DeployBesideFailure(s *histories.Spec, cancelAfter time.Duration) {
	apps, pods := `{"id": "/web", "cmd": "new", "cpus": 1000, "upgradeStrategy": {"rollbackAfterSeconds": 60}}`, ""
	if s != nil {
		if _, body := d.define(*s); d.pod {
			pods = body
		} else {
			apps += "," + body
		}
	}
	_, err := d.ask(marathon.Put, "/web", `{"cmd": "old", "instances": 0}`)
	require.NoError(d.t, err)
	result, err := d.ask(marathon.PutGroup, "/", fmt.Sprintf(`{"apps": [%s], "pods": [%s]}`, apps, pods))
	require.NoError(d.t, err)

	if cancelAfter >= 0 {
		d.c.Run(cancelAfter)
		_, _ = d.ask(marathon.Cancel, result.Deployment, "") // a repetition is refused
	}
	d.c.Until(10*time.Minute, func() bool {
		web, known := d.m.App("/web")
		return known && web.Cmd == "old"
	})
	d.c.Run(30 * time.Second)
	_, _ = d.ask(marathon.Delete, "/web", "")
}

// builtInPort is where the web app listens on its host, besides the port that is chosen for it.
const builtInPort = 8080

func (d *database) Release(instances int, check histories.Check, broken bool) {
	fields := map[histories.Check]string{
		histories.FixedPort:        fmt.Sprintf(`"port": %d`, builtInPort),
		histories.FixedPortBySlave: fmt.Sprintf(`"protocol": "MESOS_TCP", "port": %d`, builtInPort),
		histories.Command:          fmt.Sprintf(`"protocol": "COMMAND", "command": {"value": "curl localhost:%d"}`, builtInPort),
		histories.OwnPort:          `"portIndex": 0`,
	}[check]
	cmd := "listen"
	if broken {
		cmd = "hang"
	}
	_, err := d.ask(marathon.Put, "/site", fmt.Sprintf(`{"cmd": %q, "instances": %d, "cpus": 0.1, "mem": 32,
		"constraints": [["hostname", "UNIQUE"]], "healthChecks": [{%s, "intervalSeconds": 15, "timeoutSeconds": 5, "delaySeconds": 0}]}`, cmd, instances, fields))
	require.NoError(d.t, err)
}

func (d *database) DeleteWeb() { _, _ = d.ask(marathon.Delete, "/site", "") } // a repetition is refused

func (d *database) listeners() []frameworktest.Process {
	return slices.DeleteFunc(d.process.Processes(), func(p frameworktest.Process) bool {
		return !p.Ended.IsZero() || p.Task.Command.Value != "listen"
	})
}

func (d *database) Listening() int { return len(d.listeners()) }

// answers reports whether a check of a task passes. Any listener on its host answers at the built-in port.
func (d *database) answers(task offer.TaskID, port int) bool {
	all := d.process.Processes()
	checked := slices.IndexFunc(all, func(p frameworktest.Process) bool { return p.Task.ID == task })
	return checked >= 0 && slices.ContainsFunc(d.listeners(), func(p frameworktest.Process) bool {
		return p.Task.ID == task || port == builtInPort && p.Slave == all[checked].Slave
	})
}

func (d *database) probe(p marathon.Probe, done func(marathon.Probed)) {
	if d.answers(offer.TaskID(p.Instance), p.Port) {
		done(marathon.Probed{OK: true, Status: 200})
	} else {
		done(marathon.Probed{Cause: "connection refused"})
	}
}

func (d *database) checkBySlave(_ *rand.Rand, task *offer.Task, check *offer.Check, _ time.Duration) offer.CheckResult {
	if d.answers(task.ID, builtInPort) {
		return offer.CheckResult{Kind: check.Kind, Known: true, Succeeded: true}
	}
	return offer.CheckResult{Kind: check.Kind, Known: true, ExitCode: 1}
}

// changeVolume returns nil unless the answer describes a hold.
func (d *database) changeVolume(action, volume, fields string) *marathontypes.Hold {
	body := fmt.Sprintf(`{"action": %q, "id": %q, "token": "t"%s}`, action, strings.TrimSuffix(volume, ".0"), fields)
	result, _ := d.ask(marathontypes.ChangeVolumes, "/db", body)
	return result.Hold
}

func (d *database) Hold(volume string, to offer.SlaveID) string {
	d.changeVolume("release", volume, "")
	hold := d.changeVolume("hold", volume, fmt.Sprintf(`, "target": true, "slave": %q`, to))
	for tries := 0; hold != nil && tries < 200; tries++ {
		if hold.Stopped {
			return hold.Target + ".0"
		}
		hold = d.changeVolume("renew", volume, fmt.Sprintf(`, "stop": %t`, hold.TargetSlave != ""))
	}
	return ""
}

func (d *database) Finish(volume string) { d.changeVolume("finish", volume, `, "filled": [0]`) }
func (d *database) Adopt(volume string)  { d.changeVolume("adopt", volume, "") }

func (d *database) GiveUp(volume string) {
	d.changeVolume("hold", volume, `, "stop": true`)
	d.changeVolume("delete", volume, "")
}

func (d *database) State() (defined, steady bool) {
	apps := d.m.Apps(false)
	steady = len(d.m.Deployments()) == 0
	for _, a := range apps {
		steady = steady && a.TasksRunning == a.Instances
	}
	return len(apps) > 0, steady
}

// The borrower has all of the guarantee, and the new volume fits beside it.
func TestMove_BesideALentGuarantee(t *testing.T) {
	seen := &inspected{TB: t}
	c := frameworktest.New(seen, frameworktest.Config{Slaves: 3, Masters: 1, Runs: forever,
		Resources: resource.Must("cpus:4;mem:1024;disk:1024;ports:[31000-31099]"),
		Roles:     []frameworktest.Role{{Name: "owner", Guarantee: resource.Must("disk:900").Quantities(), Preempt: offer.PreemptGuarantee}}})
	d := &database{t: t, c: c}
	d.start()
	c.Run(10 * time.Second)
	d.Apply(histories.Spec{Instances: 1, Size: 8})
	c.Until(time.Minute, func() bool { _, steady := d.State(); return steady })
	l, err := launcher.New(launcher.Config{})
	require.NoError(t, err)
	borrower := c.Start(framework.Config{Name: "batch"}, l)
	for i := range 5 {
		require.NoError(t, l.Submit(launcher.Task{Task: offer.Task{ID: offer.TaskID(fmt.Sprint("job", i)),
			Resources: resource.Must("cpus:0.1;mem:16;disk:900"), Command: &offer.Command{Value: "work"}}}))
	}
	c.Until(time.Minute, func() bool { return len(borrower.Processes()) == 3 })
	c.Run(time.Minute)

	old := d.process.Processes()[0]
	require.NotEmpty(t, d.Hold(string(old.Task.ID)+".0", seen.world.SlaveID((old.Slave+1)%3)))
}
