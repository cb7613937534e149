//go:build integration

package aging

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
)

// Each of these makes something under a name that is never used again, uses it, and removes it.
var lives = []func(c *cluster, name string){
	(*cluster).liveTenant,
	(*cluster).liveRole,
	(*cluster).liveFramework,
	(*cluster).liveTokens,
	(*cluster).liveJobs,
	(*cluster).liveSchedule,
	(*cluster).livePool,
	(*cluster).liveWorkers,
	(*cluster).liveLostVolume,
}

// liveTenant also covers secrets, apps, pods, volumes, cron jobs, objects and tasks' certificates.
func (c *cluster) liveTenant(name string) {
	c.script(name, "tenant add NAME --frameworks --guarantee cpus:1 --limit cpus:8;mem:4096;disk:4096")
	c.run("login --name member " + c.token(name, name))
	for _, version := range []string{"one", "two"} {
		c.feed(version, "secret set "+name+"/key")
		c.feed(strings.NewReplacer("NAME", name, "VERSION", version).Replace(`[
			{id: /NAME/web, cmd: serve VERSION, cpus: 0.1, mem: 32, principal: NAME, labels: {NAME: VERSION},
				constraints: [[hostname, IS, ash]], portDefinitions: [{port: 0, name: http}],
				env: {KEY: {secret: key}}, secrets: {key: {source: "store:NAME/key"}}},
			{id: /NAME/db, cmd: serve VERSION, cpus: 0.1, mem: 32,
				container: {type: MESOS, volumes: [{containerPath: data, mode: RW, persistent: {size: 16}}]}},
			{id: /NAME/pod, containers: [{name: main, exec: {command: {shell: serve VERSION}}, resources: {cpus: 0.1, mem: 32}}]},
			{name: NAME-cron, command: cron VERSION, schedule: "* * * * *"},
			{name: NAME-child, command: fail VERSION, parents: [NAME-cron]},
			{kind: prepare, name: NAME-object, labels: {NAME: VERSION}, spec: {command: prepare VERSION}}]`), "apply -")
	}
	c.certifyTask(c.permanent[0])
	if strings.HasPrefix(name, "early") { // the job's name has the tenant's, and a leader keeps the metrics of 100 names
		c.setSchedule(name+"-night", name)
		c.script(name, `
			submit --wait --id NAME-job -- job
			batch pause NAME-job`)
		c.checkRemovalNamesAll(name)
		c.script(name, `
			batch schedules delete NAME-night
			batch resume NAME-job
			batch forget NAME-job`)
	}
	c.script(name, `
		apps scale /NAME/web 2
		apps restart /NAME/web
		apps rollback /NAME/web
		kill /NAME/web --yes
		jobs run NAME-cron --wait
		status
		apps delete /NAME/web --force
		apps delete /NAME/db
		apps delete /NAME/pod
		jobs delete NAME-child
		jobs delete NAME-cron
		delete prepare NAME-object
		secret delete NAME/key
		context use admin
		context delete member`)
	c.refusedForSchedule("tenant remove --ignore-absent-slaves "+name, name)
	c.retry("tenant remove --ignore-absent-slaves " + name)
	c.refusedForSchedule("tenant add --same-team "+name, name)
	c.freeTenantNames()
}

// freeTenantNames deletes the rule that remembers removed tenants, which only an operator may do.
func (c *cluster) freeTenantNames() {
	var p access.Policy
	require.NoError(c.t, json.Unmarshal([]byte(c.run("acl show --json")), &p))
	p.Rules = slices.DeleteFunc(p.Rules, func(r access.Rule) bool { return r.Name == "removed tenants" })
	text, err := json.Marshal(p)
	require.NoError(c.t, err)
	c.feed(string(text), "acl set -")
}

// refusedForSchedule runs a command while a program's schedule, which has no owner, uses a role.
func (c *cluster) refusedForSchedule(line, role string) {
	task := command("", "job")
	task.Role = role
	assert.NoError(c.t, c.queue.SetPeriodic(c.t.Context(), job.Periodic{Name: "left", Cron: "@yearly", Task: task}))
	refusal, err := c.try("", line)
	assert.Error(c.t, err, line)
	assert.Contains(c.t, refusal, "(meros batch schedules delete --launcher queue): left")
	c.run("batch schedules delete --launcher queue left")
}

func (c *cluster) setSchedule(name, role string) {
	masters, err := meros.NewClient(c.master.Node)
	require.NoError(c.t, err)
	defer masters.Close()
	spec := job.PeriodicSpec{Cron: "@yearly", Job: &job.Spec{Name: name, Command: "job", Role: role}}
	assert.NoError(c.t, masters.Do(c.t.Context(), http.MethodPut, "/service/meros-batch/v1/periodic/"+name, spec, nil))
}

func (c *cluster) liveRole(name string) {
	c.script(name, `
		weight NAME 2
		quota NAME --guarantee cpus:1 --limit cpus:2 --preempt --default-time 1h --max-time 2h
		submit --wait --id NAME --role NAME --label NAME=NAME -- job
		submit --wait --id NAME-gang --role NAME/below --count 2 -- job
		batch forget NAME NAME-gang
		quota NAME --guarantee none --limit none --preempt=none --default-time none --max-time none
		weight NAME 1`)
}

// liveFramework runs two frameworks with a role. One times out. The other has a store, whose expiry
// would be listed for a week, and is torn down.
func (c *cluster) liveFramework(name string) {
	for _, timeout := range []time.Duration{time.Second, offer.NoFailoverTimeout} {
		cfg := c.master.Framework(fmt.Sprintf("%s-%d", name, timeout))
		cfg.Roles = []string{name}
		cfg.FailoverTimeout = timeout
		own := launcher.Config{}
		if timeout == offer.NoFailoverTimeout {
			cfg.StandBy = true
			own.Store = store.InCluster()
		}
		own.Core.Roles = cfg.Roles
		l, err := launcher.New(own)
		require.NoError(c.t, err)
		ctx, stop := context.WithTimeout(c.t.Context(), time.Minute)
		done := make(chan error)
		go func() { done <- l.Run(ctx, cfg) }()
		task := command(name, "serve "+cfg.Name)
		if own.Store != nil {
			assert.NoError(c.t, l.Enqueue(ctx, task))
		} else {
			assert.NoError(c.t, l.Submit(task))
		}
		c.awaitStart("serve " + cfg.Name)
		stop()
		assert.NoError(c.t, <-done)
		if timeout == offer.NoFailoverTimeout {
			c.run("teardown " + cfg.Name)
		}
	}
}

// liveTokens revokes one bearer token, and lets another and an unused join token expire.
func (c *cluster) liveTokens(name string) {
	c.token(name, "slave")
	for _, revoke := range []bool{false, true} {
		token, err := c.master.Master().CreateToken(c.t.Context(), pki.TokenSpec{Principal: name, Groups: []string{"viewer"}, TTL: day})
		require.NoError(c.t, err)
		require.NoError(c.t, os.WriteFile(c.path("token"), []byte(token.Token), 0o600))
		c.run("get --token-file " + c.path("token"))
		if revoke {
			c.run("token revoke " + token.ID)
		}
	}
}

func (c *cluster) liveJobs(name string) {
	c.script(name, `
		submit --launcher queue --id NAME-held --hold -- job
		submit --launcher queue --id NAME-array --after NAME-held --array 1-3 -- job
		submit --launcher queue --id NAME-failing --retries 1 -- fail
		submit --launcher queue --id NAME-endless -- serve
		submit --launcher queue --id NAME-stuck --on hostname=NAME -- job
		batch pause --launcher queue job
		batch change --launcher queue NAME-held --priority 3
		batch release --launcher queue NAME-held
		batch resume --launcher queue job
		batch wait --launcher queue NAME-array
		batch requeue --launcher queue NAME-endless
		batch cancel --launcher queue NAME-endless NAME-stuck`)
}

func (c *cluster) liveSchedule(name string) {
	assert.NoError(c.t, c.queue.SetPeriodic(c.t.Context(), job.Periodic{Name: name, Every: time.Second, Task: command("", name)}))
	c.awaitStart(name)
	c.script(name, `
		batch schedules pause --launcher queue NAME
		batch schedules resume --launcher queue NAME
		batch schedules delete --launcher queue NAME`)
}

func (c *cluster) livePool(name string) {
	assert.NoError(c.t, c.master.Master().SetPool(c.t.Context(), pool.Pool{Name: name, Provider: "cloud", Max: 1,
		Types: []pool.Type{{Name: name, Resources: workerSize, Attributes: "class:" + name}}}))
	c.script(name, `
		submit --launcher queue --wait --on class=NAME -- job
		pool delete --drain NAME`)
	c.await("the pool's end", func() bool { return !strings.Contains(c.run("pool list"), name) })
}

// exits are the ways in which a worker departs.
var exits = []func(*cluster, *worker){
	func(_ *cluster, w *worker) { w.Leave() },
	func(*cluster, *worker) {}, // it stops as if for a restart
	(*cluster).powerOff,
	func(c *cluster, w *worker) { c.run("gone " + w.name) },
	func(c *cluster, w *worker) { c.run("drain --gone --wait " + w.name) },
	func(c *cluster, w *worker) {
		c.run("deactivate " + w.name)
		c.powerOff(w)
	},
	func(c *cluster, w *worker) {
		c.powerOff(w)
		c.run("gone " + w.name)
	},
}

// liveWorkers has a worker take each exit, after it was prepared and while it runs a job.
func (c *cluster) liveWorkers(prefix string) {
	for i, exit := range exits {
		name := fmt.Sprint(prefix, "-", i)
		if (c.round+i)%2 == 0 {
			name += ephemeral
		}
		c.takeStarted()
		w := c.join(name, c.token("", "slave"), "class:"+name)
		c.awaitStart("prepare resident")
		c.script(name, `
			submit --launcher queue --on class=NAME -- fail
			submit --launcher queue --on class=NAME --id NAME -- serve`)
		c.await(name+" runs a job", func() bool { return len(w.runner.Running()) > 0 })
		exit(c, w)
		_ = w.stop() // it fails if it has heard that it is gone
		c.script(name, "batch cancel --launcher queue NAME")
	}
	stillborn := c.join(prefix, c.token("", "slave"), "")
	c.run("gone " + stillborn.name)
	_ = stillborn.stop()
}

// liveLostVolume deletes an app whose volume is on a dead worker, and then gives that worker up.
func (c *cluster) liveLostVolume(name string) {
	w := c.join(name, c.token("", "slave"), "")
	c.feed(strings.ReplaceAll(`{id: /NAME/db, role: NAME, cmd: serve, cpus: 0.1, mem: 32, constraints: [[hostname, IS, NAME]],
		container: {type: MESOS, volumes: [{containerPath: data, mode: RW, persistent: {size: 16}}]}}`, "NAME", name), "apply -")
	c.script(name, "apps scale /NAME/db 0")
	c.powerOff(w)
	c.script(name, `
		apps delete /NAME/db
		gone NAME`)
}

// liveMaster adds a master whose frameworks stand by, lets it lead, and removes it.
func (c *cluster) liveMaster(name string) {
	address := c.newAddress()
	visitor, _ := c.startMaster(name, address, c.token("", "master", "framework"))
	c.retry("members --transfer " + address)
	c.retry("submit --launcher queue --wait -- job")
	c.retry("members --transfer " + firstMaster)
	c.retry("members --remove " + address)
	_ = visitor.stop() // it fails if it has heard of its revocation
}

// restore also makes the IDs of slaves and frameworks jump, as months of use would.
func (c *cluster) restore() {
	file, log := c.path("restored.snapshot"), c.path("first", "master")
	c.run("snapshot save " + file)
	require.NoError(c.t, c.master.stop())
	require.NoError(c.t, os.RemoveAll(log))
	c.run("snapshot restore " + file + " --advertise " + firstMaster + " --work-dir " + log)
	require.NoError(c.t, os.Remove(file))
	c.master, c.queue = c.startMaster("first", firstMaster, "")
	c.retry("resume --yes")
	c.retry("submit --launcher queue --wait -- job")
}
