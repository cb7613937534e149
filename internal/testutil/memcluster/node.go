package memcluster

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strconv"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

// nodeVariable makes the program a node. Its value is a nodeSpec.
const nodeVariable = "MEROS_MEMCLUSTER_NODE"

type nodeSpec struct {
	Config
	Listen  string
	Masters []string
	Cgroup  string // to join, or empty
}

// Child runs a node and ends the process, if a Cluster has started it.
func Child() {
	if os.Getenv(nodeVariable) == "" {
		return
	}
	if err := runNode(); err != nil {
		fmt.Fprintln(os.Stderr, "node:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

// runNode runs a node as an embedding program would, until its standard input ends.
func runNode() error {
	var spec nodeSpec
	if err := json.Unmarshal([]byte(os.Getenv(nodeVariable)), &spec); err != nil {
		return err
	}
	if spec.Cgroup != "" {
		if err := os.WriteFile(filepath.Join(spec.Cgroup, "cgroup.procs"), []byte(strconv.Itoa(os.Getpid())), 0); err != nil {
			return err
		}
	}
	meros.LimitMemory(0)
	cfg := meros.Config{Dir: spec.Dir, Listen: spec.Listen, Masters: spec.Masters, Logger: slog.New(slog.DiscardHandler)}
	if spec.Verbose {
		cfg.Logger = slog.Default()
	}
	cfg.Slave.Resources = resource.Must("cpus:1.5;mem:192") // one worker, and scripts
	cfg.Slave.Isolators = []string{"process"}               // they stay in the node's cgroup
	cfg.Slave.TasksEndWithNode = true
	node, err := meros.New(cfg)
	if err != nil {
		return err
	}
	checker, err := tenants()
	if err != nil {
		return err
	}
	jobs, err := launcher.New(launcher.Config{Store: store.InCluster(), KeepAtLeast: spec.KeepAtLeast, Access: checker})
	if err != nil {
		return err
	}
	if err := node.Register("jobs", jobs.Serve); err != nil {
		return err
	}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	go func() {
		defer stop()
		obey(ctx, jobs)
	}()
	return node.Run(ctx)
}

// tenants knows "a" and "b", which name themselves in a header.
func tenants() (*access.Checker, error) {
	policy, err := access.ParsePolicy([]byte(`{"rules": [{"principals": ["admin"], "grant": "admin"},
		{"principals": ["a"], "grant": "tenant", "users": [":default"], "jobs": ["a-*"]},
		{"principals": ["b"], "grant": "tenant", "users": [":default"], "jobs": ["b-*"]}]}`))
	if err != nil {
		return nil, err
	}
	table, err := access.Compile(policy)
	byHeader := func(r *http.Request) (access.Principal, error) {
		return access.Principal{Name: r.Header.Get("Caller")}, nil
	}
	return &access.Checker{Authorizer: table, Authenticator: access.AuthenticatorFunc(byHeader)}, err
}

// obey reads on while an order is carried out, so that the node ends with its parent at any time.
func obey(ctx context.Context, jobs *launcher.Launcher) {
	for orders := json.NewDecoder(os.Stdin); ; {
		var o Order
		if orders.Decode(&o) != nil {
			return
		}
		go func() {
			var reply Reply
			if err := o.carryOut(ctx, jobs, &reply); err != nil {
				reply.Error = err.Error()
			}
			_ = json.NewEncoder(os.Stdout).Encode(reply) // the input ends too
		}()
	}
}
