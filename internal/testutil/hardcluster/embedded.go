//go:build linux

package hardcluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/testutil/counterdb"
)

// launcherName is the name under which the product registers its launcher.
const launcherName = "work"

var replicas = []string{"r1", "r2", "r3"}

func (c *Cluster) embedded() variant {
	calls := listJobs("--launcher", launcherName)
	return variant{
		hosts: []*host{
			{name: "r1", number: 11, about: "replica"},
			{name: "r2", number: 12, about: "replica"},
			{name: "r3", number: 13, about: "replica, 40 ms away", usualLink: distant},
			{name: "w1", number: 21, about: "worker that can only dial out", dialsOut: true},
		},
		setUp:   c.setUpEmbedded,
		tenants: [][2]string{{shop, "objects of the kind daemon, with the database shop-db, and secrets"}},
		kinds: []*kind{
			{name: "call", submit: c.submitCall("echo"), list: calls, verify: verifyResult},
			{name: "workflow", submit: c.submitCall("relay"), list: calls, verify: verifyResult},
			{name: "object", submit: c.submitObject, list: listDefinitions("get", "daemon")},
			{name: "secret", submit: c.submitSecret, list: listSecrets},
		},
		example: "product -worker x1.lab:5051 -join-token TOKEN",
	}
}

func (c *Cluster) setUpEmbedded(ctx context.Context) error {
	database := definition{"command": counterdb.Command(c.journal(), time.Second)}
	for _, step := range []func() error{
		c.startReplicas,
		func() error { return c.loginOnReplica(ctx) },
		func() error { return c.startWorker(ctx) },
		func() error { return c.addTenant(ctx, shop, "daemon") },
		func() error { return c.as(operator).insist(ctx, "tenant", "allow", "daemon", "--principal", "node") },
		func() error { return c.awaitNodes(ctx, 4) },
		func() error { return await(ctx, func() error { return c.applyDaemon(ctx, "shop-db", database) }) },
		func() error { return c.ledger.add("object", "shop-db") },
		func() error { return c.awaitDatabase(ctx) },
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func (c *Cluster) startReplicas() error {
	secret := c.path("secret")
	if err := os.WriteFile(secret, []byte(rand.Text()+rand.Text()+"\n"), 0o600); err != nil {
		return err
	}
	names := strings.Join(replicas, ".lab:5050,") + ".lab:5050"
	for _, name := range replicas {
		command := []string{product, "-dir", c.host(name).workDir(), "-replicas", names, "-secret-file", secret}
		if c.sharedFiles {
			command = append(command, "-files", c.path("files"))
		}
		if err := c.startNode(name, command...); err != nil {
			return err
		}
	}
	return nil
}

func (c *Cluster) loginOnReplica(ctx context.Context) error {
	h := c.host(replicas[0])
	token, err := c.as(operator).on(h.name).token(ctx, "ca", "recover", "--work-dir", filepath.Join(h.workDir(), "master"))
	if err != nil {
		return err
	}
	return c.as(operator).insist(ctx, "login", token)
}

func (c *Cluster) startWorker(ctx context.Context) error {
	token, err := c.as(operator).token(ctx, "token", "create", "--join", "--group", "slave", "--uses", "100")
	if err != nil {
		return err
	}
	return c.startNode("w1", product, "-dir", c.host("w1").workDir(), "-worker", "w1.lab:5051", "-join-token", token)
}

// submitCall submits through each replica's own API in turn. It never asks a spare host, which may
// belong to a copy of the cluster.
func (c *Cluster) submitCall(function string) func(context.Context, int) (string, error) {
	turn := 0
	return func(ctx context.Context, number int) (string, error) {
		ctx, cancel := context.WithTimeout(ctx, commandTimeout)
		defer cancel()
		turn++
		id := fmt.Sprint(function, "-", number)
		url := fmt.Sprintf("http://%s:8000/%s/%s", c.host(replicas[turn%len(replicas)]).ip(), function, id)
		request, err := http.NewRequestWithContext(ctx, http.MethodPut, url, nil)
		if err != nil {
			return "", err
		}
		client := http.Client{Transport: &http.Transport{DialContext: c.host(desk).space.DialContext, DisableKeepAlives: true}}
		answer, err := client.Do(request)
		if err != nil {
			return "", err
		}
		defer answer.Body.Close()
		if answer.StatusCode != http.StatusOK {
			text, err := io.ReadAll(answer.Body)
			return "", errors.Join(fmt.Errorf("PUT %s: %s: %s", url, answer.Status, strings.TrimSpace(string(text))), err)
		}
		return id, nil
	}
}

func verifyResult(ctx context.Context, s session, id string) error {
	var call struct{ Result any }
	err := s.decode(ctx, &call, "batch", "show", "--launcher", launcherName, id)
	if err == nil && call.Result != id {
		err = fmt.Errorf("its result is %v", call.Result)
	}
	return err
}

func (c *Cluster) submitObject(ctx context.Context, number int) (string, error) {
	id := fmt.Sprint("shop-record-", number)
	return id, c.applyDaemon(ctx, id, definition{})
}

func (c *Cluster) applyDaemon(ctx context.Context, name string, spec definition) error {
	object := definition{"kind": "daemon", "name": name, "spec": spec}
	return c.as(shop).reading(object.String()).run(ctx, "apply", "-")
}
