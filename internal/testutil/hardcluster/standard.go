//go:build linux

package hardcluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/shellword"
	"github.com/meros-project/meros/internal/testutil/counterdb"
)

// The tenants.
const (
	shop     = "shop"
	research = "research"
)

func (c *Cluster) standard() variant {
	return variant{
		hosts: []*host{
			{name: "m1", number: 11, about: "master"},
			{name: "m2", number: 12, about: "master"},
			{name: "m3", number: 13, about: "master, 40 ms away", usualLink: distant},
			{name: "s1", number: 21, about: "slave, has the database at first"},
			{name: "s2", number: 22, about: "slave that can only dial out", dialsOut: true},
			{name: "s3", number: 23, about: "slave of the last release", binary: released},
			{name: "marathon", number: 31, about: "Marathon, port 8080"},
			{name: "chronos", number: 32, about: "Chronos, port 4400"},
		},
		setUp: c.setUpStandard,
		tenants: [][2]string{
			{shop, "the apps /shop/web and /shop/db, and secrets"},
			{research, "batch jobs with files, the array research-queue, and cron jobs"},
		},
		kinds: []*kind{
			{name: "app", list: listDefinitions("apps")},
			{name: "batch job", submit: c.submitBatchJob, list: listJobs(), verify: c.verifyOutput},
			{name: "cron job", submit: c.submitCronJob, list: listDefinitions("jobs")},
			{name: "secret", submit: c.submitSecret, list: listSecrets},
		},
		example: "meros slave --work-dir work --listen " + subnet + "41:5051 --join-token TOKEN",
	}
}

func (c *Cluster) setUpStandard(ctx context.Context) error {
	var tokens struct {
		Admin  string `json:"admin_token"`
		Master string `json:"master_token"`
		Slave  string `json:"slave_token"`
	}
	first := c.host("m1")
	err := c.as(operator).on(first.name).decode(ctx, &tokens,
		"init", "--work-dir", first.workDir(), "--listen", first.ip()+":5050", "--master-uses", "100")
	if err != nil {
		return err
	}
	for _, step := range []func() error{
		func() error { return c.startMaster("m1") },
		func() error { return c.as(operator).insist(ctx, "login", tokens.Admin) },
		func() error { return c.startMaster("m2", "--join-token", tokens.Master) },
		func() error { return c.startMaster("m3", "--join-token", tokens.Master) },
		func() error { return c.startSlave("s1", tokens.Slave, "dial:in") },
		func() error { return c.startFramework(ctx, "marathon", ":8080", "--check-services") },
		func() error { return c.startFramework(ctx, "chronos", ":4400") },
		func() error { return c.addTenant(ctx, shop, "daemon") },
		func() error { return c.addTenant(ctx, research, "nobody") },
		func() error { return c.applyApp(ctx, c.databaseApp()) },
		func() error { return c.awaitDatabase(ctx) }, // while s1 is the only slave
		func() error { return c.startSlave("s2", tokens.Slave, "dial:out") },
		func() error { return c.startSlave("s3", tokens.Slave, "dial:in") },
		func() error { return c.awaitNodes(ctx, 3) },
		func() error { return c.applyApp(ctx, c.webApp()) },
		func() error { return c.startResearch(ctx) },
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func (c *Cluster) startMaster(name string, flags ...string) error {
	h := c.host(name)
	command := []string{"meros", "master", "--work-dir", h.workDir(), "--listen", h.ip() + ":5050"}
	if c.sharedFiles {
		command = append(command, "--files", c.path("files"))
	}
	return c.startNode(name, append(command, flags...)...)
}

func (c *Cluster) startSlave(name, token, attributes string) error {
	h := c.host(name)
	return c.startNode(name, "meros", "slave", "--work-dir", h.workDir(), "--listen", h.ip()+":5051",
		"--resources", "cpus:4;mem:2048;disk:2048", "--attributes", attributes, "--discovery", "on",
		"--cgroup-root", h.cgroupRoot(), "--join-token", token)
}

func (c *Cluster) startFramework(ctx context.Context, name, port string, flags ...string) error {
	token, err := c.as(operator).token(ctx, "token", "create", name, "--join", "--group", "framework", "--uses", "100")
	if err != nil {
		return err
	}
	h := c.host(name)
	command := []string{"meros", name, "--http", h.ip() + port, "--tls-dir", h.workDir(), "--join-token", token}
	return c.startNode(name, append(command, flags...)...)
}

// A definition is what meros apply takes.
type definition map[string]any

func (d definition) String() string {
	text, err := json.Marshal(d)
	if err != nil {
		panic(err) // it is made of strings and numbers
	}
	return string(text)
}

func (c *Cluster) databaseApp() definition {
	volume := definition{"containerPath": counterdb.VolumePath, "mode": "RW", "persistent": definition{"size": 16, "onLoss": "wait"}}
	return definition{
		"id": "/shop/db", "cmd": counterdb.Command(c.journal(), time.Second), "cpus": 0.1, "mem": 32,
		"portDefinitions": []definition{},
		"container":       definition{"type": "MESOS", "volumes": []definition{volume}},
	}
}

func (c *Cluster) webApp() definition {
	return definition{
		"id": "/shop/web", "cmd": "exec " + shellword.Join(c.path(clientName), serveWeb), "cpus": 0.1, "mem": 128, "instances": 2,
		"access":          "anyone",
		"constraints":     [][]string{{"dial", "CLUSTER", "in"}, {"hostname", "GROUP_BY"}},
		"portDefinitions": []definition{{"name": "http", "port": 10080}},
		"healthChecks":    []definition{{"protocol": "MESOS_HTTP", "path": "/", "delaySeconds": 0, "intervalSeconds": 3}},
	}
}

// applyApp returns when the app is deployed.
func (c *Cluster) applyApp(ctx context.Context, app definition) error {
	if err := c.as(shop).reading(app.String()).insist(ctx, "apply", "-"); err != nil {
		return err
	}
	return c.ledger.add("app", app["id"].(string))
}

// The array always has members that run and members that wait.
const queueID = "research-queue"

func (c *Cluster) startResearch(ctx context.Context) error {
	const tickID = "research-tick"
	tick := definition{"name": tickID, "command": "date", "schedule": "* * * * *", "cpus": 0.1, "mem": 32}
	if err := c.as(research).reading(tick.String()).insist(ctx, "apply", "-"); err != nil {
		return err
	}
	err := c.as(research).insist(ctx, "submit", "--id", queueID, "--array", "1-5000%2", "--retries", "10",
		"--cpus", "0.1", "--mem", "32", "--", "sleep", "60")
	if err != nil {
		return err
	}
	return errors.Join(c.ledger.add("cron job", tickID), c.ledger.add("batch job", queueID))
}

// submitBatchJob submits a job that copies its ID from the file store to the file store.
func (c *Cluster) submitBatchJob(ctx context.Context, number int) (string, error) {
	id := fmt.Sprint("research-copy-", number)
	input := c.path("users", "input")
	if err := os.WriteFile(input, []byte(id), 0o644); err != nil {
		return "", err
	}
	return id, c.as(research).run(ctx, "submit", "--id", id, "--in", input, "--out", "output", "--retries", "10",
		"--cpus", "0.1", "--mem", "32", "--", "sh", "-c", "cat input input >output")
}

func (c *Cluster) verifyOutput(ctx context.Context, s session, id string) error {
	if id == queueID {
		return nil
	}
	dir, err := os.MkdirTemp(c.path("users"), ".fetched")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if err := s.run(ctx, "fetch", id, dir); err != nil {
		return err
	}
	output, err := os.ReadFile(filepath.Join(dir, "output"))
	if err == nil && string(output) != strings.Repeat(id, 2) {
		err = fmt.Errorf("its output is %q", output)
	}
	return err
}

func (c *Cluster) submitCronJob(ctx context.Context, number int) (string, error) {
	id := fmt.Sprint("research-yearly-", number)
	job := definition{"name": id, "command": "date", "schedule": "0 0 1 1 *", "cpus": 0.1, "mem": 32}
	return id, c.as(research).reading(job.String()).run(ctx, "apply", "-")
}

func (c *Cluster) submitSecret(ctx context.Context, number int) (string, error) {
	id := fmt.Sprint("shop/key-", number)
	return id, c.as(shop).reading(id).run(ctx, "secret", "set", id)
}
